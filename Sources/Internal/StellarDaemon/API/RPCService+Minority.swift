import StellarAPI
import StellarOrchestrator
import StellarRPC

extension RPCService {
    /// Whether a method changes a volume or a node. Commands about apps have the warning in their results.
    private static func warnsInMinority(_ method: RPCMethod) -> Bool {
        // Seeding is a step of a deploy.
        if method.service == StellarMethods.Volumes.serviceName {
            return isChange(method) && method != StellarMethods.Volumes.seed
        }
        return [
            StellarMethods.Cluster.schedule, StellarMethods.Cluster.label, StellarMethods.Access.admit,
            StellarMethods.Access.createToken,
        ].contains(method)
    }

    /// Makes changes to volumes and nodes warn if this node cannot reach most of the cluster, whether or not they succeed.
    func warningInMinority(of context: OrchestratorContext) -> RPCService {
        let handlers = methods.map { handler -> RPCMethodHandler in
            guard Self.warnsInMinority(RPCMethod(name, handler.name)) else { return handler }
            return handler.preceded { await context.warnIfInMinority($0) }
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}

extension OrchestratorContext {
    func warnIfInMinority(_ call: RPCServerCall) async {
        if let warning = await minorityWarning() { call.setTrailingMetadata(RPCMetadata(warning: warning)) }
    }
}
