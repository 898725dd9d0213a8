import StellarCore
import StellarNet
import StellarPlanning
import StellarState

extension PortTable {
    /// The port forwards that a node should have.
    ///
    /// - Parameters:
    ///   - all: The serving replicas of all nodes, by `app.service`.
    ///   - own: The serving replicas on `node`.
    func forwards(on node: String, all: [String: [Replica]], own: [String: [Replica]]) -> [(Entry, PortForward)] {
        entries.filter { $0.isOpen(on: node) }.map { entry in
            let serving = (entry.mode == .mesh ? all : own)[entry.service] ?? []
            let replicas = serving.filter { !entry.excludedReplicas.contains($0.number) }.nearest
            var forward = PortForward(entry.port, to: replicas.map(\.address).sorted())
            for replica in replicas where entry.formerPorts[replica.number] != entry.port.containerPort {
                forward.otherPorts[replica.address] = entry.formerPorts[replica.number]
            }
            return (entry, forward)
        }
    }
}
