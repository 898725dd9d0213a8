import StellarAPI

/// A request that names its target for the daemon's log and for events. Conformances are listed explicitly, because
/// other fields may contain secrets.
protocol SubjectRequest {
    var subject: String { get }
}

extension AccessAdmitRequest: SubjectRequest { var subject: String { name } }
extension AccessGrantRequest: SubjectRequest { var subject: String { name } }
extension AccessRemoveNodeRequest: SubjectRequest { var subject: String { name } }
extension AccessSetSSHAddressRequest: SubjectRequest { var subject: String { node } }
extension AccessRevokeRequest: SubjectRequest { var subject: String { name } }
extension ApplicationCreateRequest: SubjectRequest { var subject: String { name } }
extension ApplicationDeleteRequest: SubjectRequest { var subject: String { name } }
extension ApplicationRebalanceRequest: SubjectRequest { var subject: String { name } }
extension ApplicationRestartRequest: SubjectRequest { var subject: String { name } }
extension ApplicationRollbackRequest: SubjectRequest { var subject: String { name } }
extension ApplicationScaleRequest: SubjectRequest { var subject: String { name } }
extension ApplicationStartRequest: SubjectRequest { var subject: String { name } }
extension ApplicationStopRequest: SubjectRequest { var subject: String { name } }
extension BackupRestoreRequest: SubjectRequest { var subject: String { name } }
extension ClusterEvictRequest: SubjectRequest { var subject: String { node } }
extension ClusterForgetRequest: SubjectRequest { var subject: String { node } }
extension ClusterLabelRequest: SubjectRequest { var subject: String { node } }
extension ClusterScheduleRequest: SubjectRequest {
    var subject: String { change == .none ? "" : "\(node): \(change)" }
}
extension DashboardPublishRequest: SubjectRequest { var subject: String { host } }
extension ImagesDeleteRequest: SubjectRequest { var subject: String { name } }
extension ImagesLoginRequest: SubjectRequest { var subject: String { registry } }
extension ImagesLogoutRequest: SubjectRequest { var subject: String { registry } }
extension ImagesPruneRequest: SubjectRequest { var subject: String { dryRun ? "in a dry run" : "" } }
extension ImagesPullRequest: SubjectRequest { var subject: String { image } }
extension JobsStartRequest: SubjectRequest { var subject: String { name } }
extension MonitorReceiverRequest: SubjectRequest { var subject: String { name } }
extension NameserverCreateRequest: SubjectRequest { var subject: String { name } }
extension NameserverDeleteRequest: SubjectRequest { var subject: String { name } }
extension ProxySetCertificateRequest: SubjectRequest { var subject: String { host } }
extension SecretsDeleteRequest: SubjectRequest { var subject: String { name } }
extension SecretsSetRequest: SubjectRequest { var subject: String { name } }
extension VolumeBackupRequest: SubjectRequest { var subject: String { name } }
extension VolumeCopyRequest: SubjectRequest { var subject: String { name } }
extension VolumeCreateRequest: SubjectRequest { var subject: String { name } }
extension VolumePurgeRequest: SubjectRequest { var subject: String { name } }
extension VolumeDeleteRequest: SubjectRequest { var subject: String { name } }
extension VolumeRenameRequest: SubjectRequest { var subject: String { name } }
extension VolumeReplaceRequest: SubjectRequest { var subject: String { name } }
extension VolumeRestoreStart: SubjectRequest { var subject: String { name } }
extension VolumeSeedStart: SubjectRequest { var subject: String { name } }
extension VolumeIngestStart: SubjectRequest { var subject: String { name } }
extension VolumeUndeleteRequest: SubjectRequest { var subject: String { name } }
