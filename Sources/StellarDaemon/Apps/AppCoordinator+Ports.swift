import StellarAPI
import StellarCore
import StellarState
import SwiftProtobuf

/// What commands have to know of the nodes' ports.
struct PortCheck: Sendable {
    /// A published port that a program of a host has.
    struct Taken: Sendable, Hashable {
        var node: String
        var port: String
        var program: String
    }

    /// The ports of the proxy.
    var front: [UInt16] = []
    /// Finds the ports that programs have, on these nodes, or on all.
    var taken: @Sendable ([PublishedPort], Set<String>?) async -> [Taken] = { _, _ in [] }
}

extension PortCheck {
    /// A node that does not respond has its ports checked when it starts the containers.
    private static let limit = Duration.seconds(1)

    init(_ cluster: ClusterOperations, front: [Int], holder: @escaping @Sendable (PublishedPort) -> String?) {
        self.front = front.map { UInt16(clamping: $0) }
        var cluster = cluster
        cluster.limit = Self.limit
        taken = { [cluster] ports, names in
            let nodes = await cluster.nodes().filter { names?.contains($0.id) ?? true }
            let request = PeerNodeTakenPortsRequest.with { $0.ports = ports.map(\.description) }
            let shares = await cluster.everywhere(nodes) {
                Self.taken(request, holder).taken
            } there: {
                try await $0.takenPorts(request).taken
            }
            return shares.flatMap { share in
                (share.value ?? []).map { Taken(node: share.node.id, port: $0.port, program: $0.program) }
            }
        }
    }

    /// This node's answer to another one.
    static func taken(
        _ request: PeerNodeTakenPortsRequest,
        _ holder: (PublishedPort) -> String?
    ) -> PeerNodeTakenPortsResponse {
        .with { response in
            response.taken = request.ports.compactMap { text in
                guard let port = try? PublishedPort.parse(text), let program = holder(port) else { return nil }
                return .with { ($0.port, $0.program) = (text, program) }
            }
        }
    }
}

extension AppCoordinator {
    /// Checks that no program has a port that an app is about to get.
    ///
    /// - Throws: FailedPrecondition, which names node, port and program.
    func checkPorts(of desired: DesiredApp, since previous: DesiredApp?) async throws {
        let before = previous.map { PortTable([$0]).entries } ?? []
        var groups: [Set<String>?: [PublishedPort]] = [:]
        for entry in PortTable([desired]).entries {
            // What the app has already, no program can have.
            let had = before.filter { $0.port == entry.port }
            guard entry.mode == .host else {
                if !had.contains(where: { $0.mode == .mesh }) { groups[nil, default: []].append(entry.port) }
                continue
            }
            let new = had.reduce(entry.nodes) { $1.mode == .mesh ? [] : $0.subtracting($1.nodes) }
            if !new.isEmpty { groups[new, default: []].append(entry.port) }
        }
        for (nodes, wanted) in groups {
            guard let taken = await ports.taken(wanted, nodes).first else { continue }
            throw AppError(
                .failedPrecondition,
                "port \(taken.port) of node \(taken.node) is taken by \(taken.program); stop it, or publish another port"
            )
        }
    }
}
