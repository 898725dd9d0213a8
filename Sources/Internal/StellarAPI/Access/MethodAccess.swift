public import StellarRPC

/// The permission that is required to call an API method.
public enum MethodAccess: Sendable, Hashable {
    /// Any client may call the method, including unauthenticated ones.
    case everyone
    /// The caller needs this role, or one that includes it.
    case role(AccessRole)

    /// Returns the permission that a method requires.
    ///
    /// Methods that are not listed explicitly require ``AccessRole/node``, so new methods are restricted by default.
    public static func needed(for method: RPCMethod) -> MethodAccess {
        table[method.path] ?? .role(.node)
    }

    private static let table: [String: MethodAccess] = {
        var table: [String: MethodAccess] = [:]
        for method in open { table[method.path] = .everyone }
        for method in view { table[method.path] = .role(.view) }
        for method in deploy { table[method.path] = .role(.deploy) }
        for method in admin { table[method.path] = .role(.admin) }
        return table
    }()

    private static let open = [StellarMethods.Access.authority, StellarMethods.Access.join]

    private static let view: [RPCMethod] = {
        typealias Methods = StellarMethods
        return [
            Methods.Application.list, Methods.Application.get, Methods.Application.history,
            Methods.Application.why, Methods.Jobs.list, Methods.Jobs.logs, Methods.Secrets.list,
            Methods.Images.list, Methods.Images.platforms, Methods.Images.logins,
            Methods.Cluster.nodes,
            Methods.Cluster.health, Methods.Cluster.peers, Methods.Cluster.roundTrips, Methods.Cluster.status,
            Methods.Cluster.converge, Methods.Cluster.quarantine,
            Methods.Nameserver.lookup, Methods.Nameserver.list, Methods.Nameserver.resolve,
            Methods.Network.getSubnet, Methods.Network.getIP,
            Methods.Network.overview, Methods.Network.ports,
            Methods.Proxy.backends, Methods.Proxy.certificates, Methods.Proxy.status,
            Methods.Proxy.logs,
            Methods.Health.health, Methods.Version.version,
            Methods.Replicas.logs, Methods.Replicas.events, Methods.Replicas.usage, Methods.Access.credentials,
            Methods.Volumes.list, Methods.Access.addresses,
            Methods.Monitor.metrics, Methods.Monitor.history, Methods.Monitor.risks, Methods.Monitor.alerts,
            Methods.Dashboard.createLink, Methods.Dashboard.tunnel,
            RPCMethod("grpc.health.v1.Health", "Check"), RPCMethod("grpc.health.v1.Health", "Watch"),
            RPCMethod("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo"),
            RPCMethod("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo"),
        ]
    }()

    private static let deploy: [RPCMethod] = {
        typealias Methods = StellarMethods
        return [
            Methods.Application.create,
            Methods.Application.delete, Methods.Application.restart,
            Methods.Application.scale, Methods.Application.stop,
            Methods.Application.start, Methods.Application.rollback, Methods.Application.plan,
            Methods.Replicas.exec, Methods.Replicas.forward, Methods.Jobs.start,
            Methods.Secrets.set, Methods.Secrets.delete, Methods.Images.push, Methods.Images.versions,
            Methods.Images.lookUp,
            Methods.Volumes.create, Methods.Volumes.seed, Methods.Volumes.delete, Methods.Volumes.copy,
            Methods.Volumes.move,
            Methods.Volumes.backup, Methods.Volumes.undelete, Methods.Volumes.rename, Methods.Volumes.promote,
            Methods.Volumes.reset,
            Methods.Images.pull,
        ]
    }()

    private static let admin: [RPCMethod] = {
        typealias Methods = StellarMethods
        return [
            Methods.Access.status, Methods.Access.admit, Methods.Access.changeWindow, Methods.Access.createToken,
            Methods.Access.revokeToken, Methods.Access.grant, Methods.Access.revoke, Methods.Access.setSSHAddress,
            Methods.Access.removeNode, Methods.Access.changeGossipKey, Methods.Access.changeAuthority,
            Methods.Application.rebalance,
            Methods.Backups.setup, Methods.Backups.run, Methods.Backups.list, Methods.Backups.verify,
            Methods.Backups.restore, Methods.Backups.planRestore,
            Methods.Cluster.evict, Methods.Cluster.forget, Methods.Cluster.changeQuarantine,
            Methods.Cluster.schedule, Methods.Cluster.label, Methods.Cluster.checkRemoval,
            Methods.Images.delete, Methods.Images.prune, Methods.Images.login, Methods.Images.logout,
            Methods.Monitor.addReceiver, Methods.Monitor.deleteReceiver, Methods.Monitor.testReceiver,
            Methods.Dashboard.publish, Methods.Backups.restoreCluster, Methods.Backups.reinstate,
            Methods.Nameserver.create, Methods.Nameserver.delete,
            Methods.Network.allocateIP, Methods.Network.releaseIP,
            Methods.Proxy.config, Methods.Proxy.setCertificate,
            // The trash protects against the mistakes of deployers.
            Methods.Volumes.purge,
            // The archive is unpacked as root on the host.
            Methods.Volumes.restore, Methods.Volumes.ingest,
        ]
    }()
}
