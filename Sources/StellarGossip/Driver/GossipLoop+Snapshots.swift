internal import NIOCore
import StellarCore

/// Implements the state queries and commands of ``GossipNode``.
extension GossipLoop {
    func members() -> [MemberStatus] {
        guard let machine else { return [] }
        let now = GossipClock.now
        var statuses = machine.members.map { status($0, now: now) }
        // Nodes that the machine has forgotten and Rejoin still knows.
        for (name, node) in rejoin.known where machine.member(named: name) == nil {
            statuses.append(
                MemberStatus(
                    name: name,
                    endpoint: node.endpoint,
                    metadata: node.metadata,
                    state: node.state == .left ? .left : .dead,
                    isSelf: false,
                    stateAge: now - node.since,
                    lastSeen: now - node.lastSeen
                )
            )
        }
        return statuses.sorted { $0.name < $1.name }
    }

    func status(_ member: Member, now: GossipTime) -> MemberStatus {
        MemberStatus(
            name: member.name,
            endpoint: member.endpoint,
            metadata: member.metadata,
            state: member.state,
            isSelf: member.name == configuration.name,
            stateAge: now - member.since,
            lastSeen: member.state == .alive ? .zero : now - member.lastSeen,
            conflict: conflicts[member.name].flatMap { now - $0.noticed > Self.conflictMemory ? nil : $0.other },
            distance: member.distance
        )
    }

    func peers() -> [PeerStatus] {
        let now = GossipClock.now
        return rejoin.order.compactMap { rejoin.targets[$0] }.map { target in
            var status = PeerStatus(
                address: target.address.description,
                name: nil,
                isDeclared: true,
                isReached: target.isReached,
                endpoints: target.endpoints,
                attempts: target.attempts,
                lastAttempt: target.lastAttempt.map { now - $0 },
                lastSuccess: target.lastSuccess.map { now - $0 },
                lastError: target.lastError,
                nextAttempt: target.isRunning || target.isReached ? nil : target.next.map { max($0 - now, .zero) }
            )
            if case .known(let name) = target.key {
                status.name = name
                status.isDeclared = false
            }
            return status
        }
    }

    func roundTrips() -> [RoundTripStatus] {
        machine?.members.compactMap { member in
            member.roundTrip.map { RoundTripStatus(name: member.name, roundTrip: $0) }
        } ?? []
    }

    func send(_ message: [UInt8], to name: String, reliably: Bool) -> EventLoopFuture<Void> {
        guard let member = machine?.member(named: name), member.isPresent else {
            return eventLoop.makeFailedFuture(
                StellarError(.notFound, "cannot send to node \(name): no live node has this name")
            )
        }
        if reliably {
            // With its header and encryption, the message must stay below the receiver's `WireLimits.streamState`.
            let most = 16 << 20
            guard message.count <= most else { return tooLong(message, most) }
            let limit = configuration.timing.streamTimeout
            return exchange(.user(message), with: member.endpoint, hasResponse: false, limit: limit)
                .map { _ in }
                .flatMapErrorThrowing { error in
                    throw StellarError(
                        .unavailable,
                        "cannot send to node \(name) at \(member.endpoint): \(StreamFailure.text(error))"
                    )
                }
        }
        // The final 1 is the message's type byte.
        let most = configuration.timing.datagramBytes - codec.overhead - PacketCodec.checksumOverhead - 1
        guard message.count <= most else { return tooLong(message, most) }
        let bytes = GossipMessage.user(message).encoded()
        guard send([bytes], to: member.endpoint, hasChecksum: member.understandsChecksum) else {
            return eventLoop.makeFailedFuture(
                StellarError(
                    .unavailable,
                    "cannot send to node \(name) at \(member.endpoint): the kernel rejected the datagram"
                )
            )
        }
        return eventLoop.makeSucceededVoidFuture()
    }

    private func tooLong(_ message: [UInt8], _ limit: Int) -> EventLoopFuture<Void> {
        eventLoop.makeFailedFuture(
            StellarError(.invalidArgument, "cannot send a message of \(message.count) bytes; the limit is \(limit)")
        )
    }

    func forget(_ name: String) throws {
        defer { drainEffects() }
        guard machine?.member(named: name) != nil || rejoin.known[name] != nil else {
            throw StellarError(.notFound, "node \(name) not found")
        }
        guard machine?.forget(name) ?? true else {
            throw StellarError(.failedPrecondition, "cannot forget node \(name): it is alive and would rejoin")
        }
        rejoin.forget(name)
    }
}
