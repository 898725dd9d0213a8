import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import SwiftProtobuf

/// A request that targets specific apps. A login that is limited to apps cannot make changes with other requests.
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
extension ApplicationRolloutRequest: AppRequest {}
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
extension ApplicationHistoryRequest: AppRequest { var names: [String] { [name] } }
extension ApplicationWhyRequest: AppRequest { var names: [String] { [name] } }
extension JobsLogsRequest: AppRequest { var names: [String] { [name] } }
extension SecretsDeleteRequest: AppRequest { var names: [String] { [String(name.prefix { $0 != "." })] } }
extension SecretsSetRequest: AppRequest { var names: [String] { [String(name.prefix { $0 != "." })] } }
extension ProxyLogsRequest: AppRequest { var names: [String] { app.isEmpty ? [] : [app] } }
extension MonitorHistoryRequest: AppRequest { var names: [String] { [app] } }
extension MonitorMetricsRequest: AppRequest { var names: [String] { [] } }

extension ImagesPushStart: AppRequest {
    var names: [String] { [owner].compactMap(\.self) }
}

extension ApplicationPlanRequest: AppRequest {
    var names: [String] { [hasCreate ? create.name : hasScale ? scale.name : delete.name] }
}

extension RPCServerCall {
    /// Records the request's subject for the log, and checks that the caller's login covers the apps it targets.
    func accept(_ request: some Message) throws {
        if let request = request as? any SubjectRequest { subject = request.subject }
        let needed = MethodAccess.needed(for: method)
        // Fast path: most calls come from nodes, whose role is unrestricted.
        guard needed != .role(.node), caller.identity?.apps.isEmpty == false else { return }
        if let request = request as? any AppRequest { return try caller.checkApps(request.names) }
        if needed != .role(.view) { try caller.checkApps([]) }
    }
}
