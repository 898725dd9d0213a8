import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

/// The dashboard's event stream.
///
/// After a `session` event, each event is named after a list, and has the list's length and the elements that changed, by
/// index: `{"length": 3, "changed": {"2": {…}}}`.
struct Watch: Sendable {
    /// The shortest time between two updates of a list, which limits the work during a burst of writes.
    private static let minimumInterval = Duration.milliseconds(250)

    private enum Refresh {
        /// Refreshes after each store write, and every second, because gossip and time also change these lists.
        case live
        /// For lists that call other nodes, or rarely change.
        case every(seconds: Int)
    }

    private let call: RouteCall
    private let send: GatewayResponse.Send

    @Sendable static func run(_ call: RouteCall, _ send: @escaping GatewayResponse.Send) async throws {
        try await send("session", call.session)
        let watch = Watch(call: call, send: send)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await watch.follow("nodes", .live, call.nodes) }
            group.addTask {
                try await watch.follow("apps", .live) { try await call.apps().items.map(\.withoutLastSeen) }
            }
            group.addTask { try await watch.follow("alerts", .live) { try await call.alerts().alerts } }
            group.addTask { try await watch.follow("jobs", .live) { try await call.jobs().items } }
            group.addTask { try await watch.follow("volumes", .every(seconds: 2)) { try await call.volumes().items } }
            group.addTask { try await watch.follow("risks", .every(seconds: 2), call.risks) }
            group.addTask {
                try await watch.follow("health", .every(seconds: 3)) { try await call.health().nodes.byID }
            }
            group.addTask { try await watch.follow("images", .every(seconds: 30)) { try await call.images().items } }
            group.addTask { try await watch.follow("proxy", .every(seconds: 30)) { [try await call.proxy()] } }
            guard call.owner.role.includes(.admin) else { return }
            group.addTask {
                try await watch.follow("admission", .every(seconds: 3)) { try await call.waitingHosts().items }
            }
        }
    }

    private func follow<Element: JSONValue & Equatable>(
        _ name: String,
        _ refresh: Refresh,
        _ fetch: () async throws -> [Element]
    ) async throws {
        var sent: [Element]?
        while true {
            let revision = call.backend.revision
            do {
                let list = try await fetch()
                if list != sent { try await send(name, Self.changes(from: sent ?? [], to: list)) }
                sent = list
            } catch let error as RPCError {
                // One list, such as the images while containerd is down, must not make the others fail.
                try await send("failed", JSONNode(object: ["list": name, "message": error.message]))
                sent = nil
            }
            switch refresh {
            case .every(let seconds): try await Task.sleep(for: .seconds(seconds))
            case .live:
                let end = ContinuousClock.now + .seconds(1)
                repeat {
                    try await Task.sleep(for: Self.minimumInterval)
                } while call.backend.revision == revision && .now < end
            }
        }
    }

    static func changes<Element: JSONValue & Equatable>(from old: [Element], to new: [Element]) -> JSONNode {
        let changed = new.indices.filter { $0 >= old.count || old[$0] != new[$0] }
        let members = changed.map { JSONNode.Member("\($0)", JSONNode(new[$0].json)) }
        return JSONNode(object: ["length": Int64(new.count), "changed": JSONNode(.object(members))])
    }
}

extension ApplicationApp {
    /// Leaves out a time that changes every second, and would cause the whole app to be sent again.
    fileprivate var withoutLastSeen: ApplicationApp {
        var app = self
        for index in app.replicas.indices { app.replicas[index].status.clearNodeLastSeen() }
        return app
    }
}
