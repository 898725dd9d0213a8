import Logging
import StellarSystem
import Synchronization

/// Connects the store to the network: membership events, gossip messages and exchanges.
extension ReplicatedStore {
    /// Keeps this node's store in sync with the other nodes until cancelled. Run it alongside ``run()``.
    package func synchronize(gossip: any StoreGossip, peers: any StoreTransport) async {
        await withDiscardingTaskGroup { group in
            group.addTask {
                await gossip.listen { self.receive($0) }
                // After leaving the cluster, this node gets no more membership events.
                for name in self.state.withLock({ $0.alive }) { self.receive(.lost(name)) }
            }
            group.addTask {
                for await effect in self.outgoing {
                    switch effect {
                    case .broadcast(let bytes, let subject): await gossip.broadcast(bytes, about: subject)
                    case .send(let bytes, let name): await gossip.send(bytes, to: name)
                    default: break
                    }
                }
            }
            group.addTask {
                for await case .exchange(let name, let isFull) in self.exchanges {
                    do {
                        try await self.exchange(with: name, isFull: isFull, peers: peers)
                    } catch {
                        self.state.withLock { $0.exchangeError = "\(name): \(error)" }
                        // The machine retries, with another node if possible.
                        self.logger.debug(
                            "store sync failed",
                            metadata: ["stellar.node": "\(name)", "reason": "\(error)"]
                        )
                    }
                }
            }
        }
    }

    /// Whether this node pays for its traffic.
    package var isMetered: Bool { state.withLock { $0.machine.meteredNodes.contains(node) } }

    /// Sets the nodes that pay for their traffic. Gossip must get the same names.
    package func setMeteredNodes(_ names: Set<String>) { update { $0.machine.meteredNodes = names } }

    private func receive(_ news: StoreGossipEvent) {
        switch news {
        case .message(let bytes):
            do {
                try update { try $0.machine.receive(bytes, now: StoreTime(clock), using: &$0.random) }
            } catch {
                // Other software may share the gossip network.
                logger.debug(
                    "ignoring a gossip message that is not a store message",
                    metadata: ["reason": "\(error)"]
                )
            }
        case .alive(let name):
            guard name != node else { return }
            update { state in
                state.alive.insert(name)
                state.machine.joined(name, now: StoreTime(clock), using: &state.random)
            }
        case .lost(let name):
            guard name != node else { return }
            update { state in
                state.alive.remove(name)
                state.machine.lost(name, now: StoreTime(clock))
            }
        }
    }
}
