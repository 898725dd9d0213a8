import StellarAPI
import StellarBackup
import StellarCore
import StellarPeers
import StellarRPC

extension RPCService {
    /// The methods of the deploy and admin roles that a replaced node still serves. New methods are refused by default.
    private static let methodsOfReplacedNodes = CallLog.reading.union([
        StellarMethods.Volumes.backup,
        StellarMethods.Backups.reinstate,
        // These rescue the data that the node has taken since.
        StellarMethods.Backups.run, StellarMethods.Backups.verify,
        // Containers cannot restart without these.
        StellarMethods.Network.allocateIP, StellarMethods.Network.releaseIP,
    ])

    /// The reads that a replaced or removed node refuses too. It sees the rest of its cluster as down, so its answers would be
    /// out of date, and the recovery that they recommend would lose the cluster's newer writes.
    private static let readsOfAppState: Set<RPCMethod> = [
        StellarMethods.Application.list, StellarMethods.Application.get, StellarMethods.Application.history,
        StellarMethods.Application.why, StellarMethods.Volumes.list, StellarMethods.Jobs.list,
        StellarMethods.Secrets.list, StellarMethods.Backups.planRestore,
    ]

    /// Whether a method makes a change that a replaced or removed node refuses.
    static func isChange(_ method: RPCMethod) -> Bool {
        [.role(.deploy), .role(.admin)].contains(MethodAccess.needed(for: method))
            && !methodsOfReplacedNodes.contains(method)
    }

    /// Refuses changes and ``readsOfAppState`` to clients once this node knows that it was replaced or removed.
    func refusingIfRetired(by retirement: RetirementWatch?) -> RPCService {
        guard let retirement else { return self }
        let handlers = methods.map { handler -> RPCMethodHandler in
            let method = RPCMethod(name, handler.name)
            let isChange = Self.isChange(method)
            guard isChange || Self.readsOfAppState.contains(method) else { return handler }
            return handler.preceded { call in
                // Another node either keeps the apps running, or relays a request that it has checked.
                guard !call.caller.isDaemon(metadata: call.metadata) else { return }
                try await withStatus { try await retirement.checkIsInService(beforeChange: isChange) }
            }
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}
