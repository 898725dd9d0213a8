package import StellarAPI
package import StellarCore
import StellarRPC
import StellarState
import StellarStore
import SwiftProtobuf

/// Operations on quarantined writes, which an operator has to accept or drop because no node can tell if they are
/// valid.
///
/// To accept a write, one node that holds it writes it again. The new write replicates as usual and supersedes the
/// quarantined one. To drop a write, each node removes it.
extension ClusterOperations {
    package func quarantineHere() -> [ClusterQuarantined] { store.snapshot().quarantined.map(\.message) }

    /// Lists the quarantined writes of all nodes without duplicates, sorted by bucket, key and time.
    package func quarantine() async -> (writes: [ClusterQuarantined], outcomes: [NodeOutcome]) {
        let shares = await everywhere(here: { quarantineHere() }, there: { try await $0.quarantine() })
        var writes: [String: ClusterQuarantined] = [:]
        for share in shares {
            for write in share.value ?? [] { writes[write.id, default: write].nodes.append(share.node.id) }
        }
        return (writes.values.sorted(by: ClusterQuarantined.areInOrder), shares.outcomes())
    }

    /// - Parameter ids: The ids of the writes. Ids that this node does not hold are ignored.
    package func changeQuarantineHere(_ change: QuarantineChange, _ ids: [String]) async throws {
        let entries = store.snapshot().quarantined.map(\.entry).filter { ids.contains($0.id) }
        switch change {
        case .accept: _ = try await store.accept(entries)
        case .drop: try await store.drop(entries)
        }
    }

    /// - Parameter names: Write ids, or keys that have exactly one quarantined write.
    package func changeQuarantine(
        _ change: QuarantineChange,
        _ names: [String]
    ) async throws -> (writes: [ClusterQuarantined], outcomes: [NodeOutcome]) {
        let (quarantined, outcomes) = await quarantine()
        let writes = try Self.selected(names, quarantined, outcomes)
        switch change {
        case .accept: return (writes, try await accept(writes))
        case .drop: return (writes, try await drop(writes.map(\.id)))
        }
    }

    private static func selected(
        _ names: [String],
        _ quarantined: [ClusterQuarantined],
        _ outcomes: [NodeOutcome]
    ) throws(StellarError) -> [ClusterQuarantined] {
        guard !names.isEmpty, !names.contains("") else {
            throw StellarError(.invalidArgument, "specify the writes by id or by key")
        }
        var selected: [String: ClusterQuarantined] = [:]
        for name in names {
            let found = quarantined.filter { $0.id == name }
            let named = found.isEmpty ? quarantined.filter { $0.key == name } : found
            guard let write = named.first else {
                let silent = outcomes.filter { $0.state != .done }.map(\.node).sorted()
                let others =
                    silent.isEmpty ? "" : " on the reachable nodes; no response from: \(silent.joined(separator: ", "))"
                throw StellarError(.notFound, "quarantined write \(name) not found\(others)")
            }
            guard named.count == 1 else {
                let ids = named.map(\.id).joined(separator: ", ")
                throw StellarError(
                    .failedPrecondition,
                    "\(named.count) writes of \(name) are quarantined; specify one by id: \(ids)"
                )
            }
            selected[write.id] = write
        }
        return selected.values.sorted(by: ClusterQuarantined.areInOrder)
    }

    /// Asks one holder of each write to write it again, and then drops it from all quarantines.
    private func accept(_ writes: [ClusterQuarantined]) async throws -> [NodeOutcome] {
        let holders = Dictionary(grouping: writes) { $0.nodes.contains(own.id) ? own.id : $0.nodes.first ?? "" }
            .mapValues { $0.map(\.id) }
        var outcomes: [NodeOutcome] = []
        var accepted: [String] = []
        if let ids = holders[own.id] {
            try await changeQuarantineHere(.accept, ids)
            outcomes.append(NodeOutcome(node: own.id, state: .done))
            accepted += ids
        }
        let all = await nodes()
        for (name, ids) in holders.sorted(by: { $0.key < $1.key }) where name != own.id {
            let request = QuarantineChange.accept.request(ids)
            let holder = all.filter { $0.id == name }
            let shares = await everywhere(holder, here: {}, there: { try await $0.changeQuarantine(request) })
            switch shares.first?.result {
            case .success:
                outcomes.append(NodeOutcome(node: name, state: .done))
                accepted += ids
            case .failure(let error): outcomes.append(NodeOutcome(node: name, state: .failed(error.message)))
            case nil: outcomes.append(NodeOutcome(node: name, state: .lost))
            }
        }
        // A node that is unreachable now drops its copy when the new write arrives.
        if !accepted.isEmpty { _ = try? await drop(accepted) }
        return outcomes
    }

    private func drop(_ ids: [String]) async throws -> [NodeOutcome] {
        try await changeQuarantineHere(.drop, ids)
        let request = QuarantineChange.drop.request(ids)
        return await everywhere(here: {}, there: { try await $0.changeQuarantine(request) }).outcomes()
    }
}

/// The action to take on a quarantined write.
package enum QuarantineChange: Sendable, Hashable {
    case accept
    case drop

    /// - Throws: `StellarError`, `invalidArgument` for any other value.
    package init(_ message: ClusterChangeQuarantineRequest.Change) throws(StellarError) {
        switch message {
        case .accept: self = .accept
        case .drop: self = .drop
        case .unknown, .UNRECOGNIZED:
            throw StellarError(.invalidArgument, "invalid change: specify accept or drop")
        }
    }

    /// Builds the request that applies this change on another node.
    fileprivate func request(_ ids: [String]) -> PeerNodeChangeQuarantineRequest {
        .with {
            $0.change = self == .accept ? .accept : .drop
            $0.ids = ids
        }
    }
}

extension StoreEntry {
    /// A unique id of the form `origin/stamp`, with the stamp in hexadecimal. A node never reuses a stamp.
    fileprivate var id: String { "\(origin)/\(String(stamp.rawValue, radix: 16))" }
}

extension StoreQuarantined {
    package var message: ClusterQuarantined {
        var message = ClusterQuarantined()
        message.id = entry.id
        (message.bucket, message.key) = (entry.key.bucket, entry.key.key)
        message.origin = entry.origin
        message.written = entry.stamp.timestamp
        message.deletes = entry.isTombstone
        message.size = UInt64(entry.value?.count ?? 0)
        message.reason = reason.explanation
        return message
    }
}

extension StoreQuarantineReason {
    package var explanation: String {
        switch self {
        case .farFuture: "its timestamp is after the year 2100"
        case .perhapsDeleted:
            "its node was disconnected for so long that the key may have been deleted in the meantime"
        }
    }
}

extension ClusterQuarantined {
    fileprivate static func areInOrder(_ left: ClusterQuarantined, _ right: ClusterQuarantined) -> Bool {
        (left.bucket, left.key, left.written.seconds, left.id) < (
            right.bucket, right.key, right.written.seconds, right.id
        )
    }
}
