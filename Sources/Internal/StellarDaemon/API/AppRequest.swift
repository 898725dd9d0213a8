import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import SwiftProtobuf

/// A request that targets specific apps. A login that is limited to apps can send other requests only to the methods
/// in `openToLimitedLogins`.
protocol AppRequest {
    /// The names of the apps, or of their services, replicas or volumes. Empty means all apps.
    var names: [String] { get }
}

extension AppRequest where Self: SubjectRequest {
    var names: [String] { [subject] }
}

extension ApplicationCreateRequest: AppRequest {}
extension ApplicationDeleteRequest: AppRequest {}
extension ApplicationRestartRequest: AppRequest {}
extension ApplicationRollbackRequest: AppRequest {}
extension ApplicationScaleRequest: AppRequest {}
extension ApplicationStartRequest: AppRequest {}
extension ApplicationStopRequest: AppRequest {}
extension JobsStartRequest: AppRequest {}
extension ReplicaLogsRequest: AppRequest {}
extension VolumeBackupRequest: AppRequest {}
extension VolumeCopyRequest: AppRequest {}
extension VolumeCreateRequest: AppRequest {}
extension VolumeDeleteRequest: AppRequest {}
extension VolumePurgeRequest: AppRequest {}
extension VolumeRenameRequest: AppRequest {}
extension VolumeReplaceRequest: AppRequest {}
extension VolumeRestoreStart: AppRequest {}
extension VolumeSeedStart: AppRequest {}
extension VolumeIngestStart: AppRequest {}
extension VolumeUndeleteRequest: AppRequest {}
extension ApplicationGetRequest: AppRequest { var names: [String] { [name] } }
extension NameserverResolveRequest: AppRequest { var names: [String] { [app] } }
extension ApplicationHistoryRequest: AppRequest { var names: [String] { [name] } }
extension ApplicationWhyRequest: AppRequest { var names: [String] { [name] } }
extension JobsLogsRequest: AppRequest { var names: [String] { [name] } }
extension SecretsDeleteRequest: AppRequest { var names: [String] { [String(name.prefix { $0 != "." })] } }
extension SecretsSetRequest: AppRequest { var names: [String] { [String(name.prefix { $0 != "." })] } }
extension ProxyLogsRequest: AppRequest { var names: [String] { app.isEmpty ? [] : [app] } }
extension MonitorHistoryRequest: AppRequest { var names: [String] { [app] } }

extension ImagesPushStart: AppRequest {
    var names: [String] { [owner].compactMap(\.self) }
}

extension ApplicationPlanRequest: AppRequest {
    var names: [String] {
        [
            hasCreate ? create.name : nil, hasScale ? scale.name : nil, hasDelete ? delete.name : nil,
            hasRollback ? rollback.name : nil,
        ].compactMap(\.self)
    }
}

extension RPCServerCall {
    /// The methods that name no app, and reveal nothing about other apps. New methods are refused by default.
    private static let openToLimitedLogins: Set<RPCMethod> = {
        typealias Methods = StellarMethods
        return [
            // These describe nodes, or the caller's own login.
            Methods.Version.version,
            Methods.Images.platforms,
            Methods.Cluster.nodes, Methods.Cluster.peers, Methods.Cluster.roundTrips,
            Methods.Network.getSubnet, Methods.Network.overview,
            Methods.Access.authority, Methods.Access.addresses, Methods.Dashboard.createLink,
            // These return an `AppListing`.
            Methods.Application.list, Methods.Images.list,
            Methods.Volumes.list, Methods.Replicas.usage, Methods.Network.ports, Methods.Monitor.risks,
            Methods.Monitor.alerts,
            Methods.Cluster.health, Methods.Health.health, Methods.Cluster.status,
            // Their handlers select the caller's apps.
            Methods.Jobs.list, Methods.Secrets.list, Methods.Proxy.status, Methods.Proxy.backends,
            Methods.Proxy.certificates,
        ]
    }()

    /// Records the request's subject for the log, and checks that the caller's login covers the apps it targets.
    func accept(_ request: some Message) throws {
        if let request = request as? any SubjectRequest { subject = request.subject }
        let needed = MethodAccess.needed(for: method)
        // Fast path: most calls come from nodes, whose role is unrestricted.
        guard needed != .role(.node), caller.isLimited else { return }
        if let request = request as? any AppRequest { return try caller.checkApps(request.names) }
        guard Self.openToLimitedLogins.contains(method) else {
            let apps = caller.identity?.apps.joined(separator: ", ") ?? ""
            throw StellarError(
                .permissionDenied,
                "this login is limited to the apps \(apps), and this command covers the whole cluster; use a login without --apps"
            )
        }
    }
}
