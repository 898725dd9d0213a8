import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC

extension RPCService {
    /// The methods of the deploy and admin roles that a replaced node still serves. New methods are refused by default.
    private static let methodsOfReplacedNodes = CallLog.reading.union([
        StellarMethods.Backups.reinstate,
        // These rescue the data that the node has taken since.
        StellarMethods.Backups.run, StellarMethods.Backups.verify,
        // Containers cannot restart without these.
        StellarMethods.Network.allocateIP, StellarMethods.Network.releaseIP, StellarMethods.Node.setupContainerNetwork,
    ])

    /// Whether a node that was replaced or removed refuses a method.
    static func isChange(_ method: RPCMethod) -> Bool {
        [.role(.deploy), .role(.admin)].contains(MethodAccess.needed(for: method))
            && !methodsOfReplacedNodes.contains(method)
    }

    /// Runs `check` before each change that a client asks for.
    func checkingChanges(with check: @escaping @Sendable () async throws -> Void) -> RPCService {
        @Sendable func admit(_ call: RPCServerCall) async throws {
            // Another node either keeps the apps running, or relays a request that it has checked.
            guard call.caller.identity?.role != .node else { return }
            try await withStatus { try await check() }
        }
        let handlers = methods.map { handler -> RPCMethodHandler in
            guard Self.isChange(RPCMethod(name, handler.name)) else { return handler }
            return handler.preceded(by: admit)
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}
