package import StellarAPI
package import StellarCore
import StellarNet
package import StellarPlanning
package import StellarStore

/// Every kind of record in the replicated store.
///
/// To add one, define its `Codable` value, declare its table here, and list the table in ``all``.
///
/// A table needs no flag for encryption: the values of all tables are encrypted on disk and in backups. Keys are not, so
/// never put a secret in a key.
package enum Tables {
    typealias Rebuild = TableLayout.Rebuild

    /// The layouts of all tables. `sctl cluster init --restore` and `sctl node remove` look up each table's rebuild rule
    /// and owner here.
    package static let all: [TableLayout] = [
        apps.layout, rollouts.layout, confirmed.layout, placements.layout, history.layout, files.layout,
        overrides.layout, removals.layout, pendingCommands(of: Never.self).layout,
        secrets.layout, secretValues.layout, secretSalts.layout, secretTrash.layout, pushedImages.layout,
        registryLogins.layout,
        nodeInfo.layout, nodeNetwork.layout, nodeProxy.layout, nodeSchedule.layout, nodeTrouble.layout,
        nodeAddresses.layout, nodeTunnels.layout, nodeGroups.layout, nodeProxyGeneration.layout,
        replicas.layout, networkMembers.layout, jobRuns.layout, nodeLabels.layout, outOfMemoryKills.layout,
        volumeClaims.layout, volumes.layout, volumeTrash.layout, volumeDisks.layout, hostPaths.layout,
        volumeBackups.layout,
        subnets.layout, dnsRecords.layout,
        proxyFiles.layout, proxyGeneration.layout, certificateErrors.layout, proxyCrashes.layout, hostProblems.layout,
        diskMarks.layout, forkedBackups.layout,
        admissionWindow.layout, joinTokens.layout, credentials.layout, revokedCertificates.layout,
        replacedAuthorities.layout, removedNodes.layout, gossipKeyTime.layout, retiredGossipKeys.layout,
        revisionKey.layout,
        bearerTokens.layout, dashboardHost.layout, clusterRestore.layout, sshAddresses.layout,
        imageUpdates.layout, alertReceivers.layout, sentAlerts.layout, deliveryErrors.layout, lowDiskSpace.layout,
        crashLoops.layout, serverErrors.layout,
        backupSettings.layout, backupOutcomes.layout, generatedBackupPassword.layout,
        retirements.layout, reinstatements.layout, backupPreferences.layout, awaitedSites.layout,
    ]

    // MARK: Apps
    // `AppRecords` explains how the tables from `apps` to `placements` are merged into an app's desired state.

    /// Each app's current revision, which is the desired state written by its latest command. Keyed by app name.
    package static let apps = Table<String, DesiredApp>(bucket: StoreBucket.apps, codec: .json)
    /// By app and ``Override/Change/subject``.
    package static let overrides = Table<NestedKey<String>, OverrideRecord>(bucket: StoreBucket.overrides, codec: .json)
    package static let rollouts = Table<RolloutStatusKey, DesiredApp>(bucket: StoreBucket.rollouts, codec: .json)
    /// Each app's state after the most recent command that was reported to a user as successful. Keyed by app name.
    package static let confirmed = Table<String, DesiredApp>(bucket: StoreBucket.confirmed, codec: .json)
    package static let placements = Table<ContainerID, ReplicaPlacement>(bucket: StoreBucket.placements, codec: .json)
    /// Recent revisions, by app, number and node.
    package static let history = Table<NestedKey<String>, Revision>(
        bucket: StoreBucket.history,
        codec: .json,
        isCached: true,
        rebuild: .fromChosenBackup
    )
    /// By app, time, index and node.
    package static let removals = Table<NestedKey<String>, AppRemoval>(bucket: StoreBucket.removals, codec: .json)
    /// Uploaded files, by app and upload. The digest is in the value, because it would confirm a guess of the content.
    package static let files = Table<NestedKey<String>, StoredFile>(
        bucket: StoreBucket.files,
        codec: StoredFile.codec,
        rebuild: .fromChosenBackup
    )

    /// The commands that are still pulling images, by node and app. The value type is a parameter because it is defined in
    /// the orchestrator module.
    package static func pendingCommands<Value: Codable>(of _: Value.Type) -> Table<NestedKey<String>, Value> {
        nodeTable("pending-commands/")
    }

    // MARK: Secrets
    // `AppSecrets` explains these tables. They outlive their app, as volumes do.

    /// The current version of each secret, by app and name.
    package static let secrets: Table<NestedKey<String>, String> = secretTable("current/", codec: .text)
    /// The values, by app, name and version.
    package static let secretValues: Table<NestedKey<String>, SecretValue> = secretTable(
        "values/",
        codec: SecretValue.codec
    )
    /// A random text for each app that changes when a secret is deleted, so that the secret is not generated again.
    package static let secretSalts: Table<String, String> = secretTable("salts/", codec: .text)

    /// The values of removed secrets, by app, name and time of the removal.
    package static let secretTrash = Table<NestedKey<String>, SecretValue>(
        bucket: StoreBucket.secrets,
        prefix: "trash/",
        codec: SecretValue.codec
    )

    private static func secretTable<Key, Value>(_ prefix: String, codec: TableCodec<Value>) -> Table<Key, Value> {
        Table(bucket: StoreBucket.secrets, prefix: prefix, codec: codec, rebuild: .fromChosenBackup)
    }

    // MARK: Images

    /// The images that were pushed to the cluster, by their full name and tag. Restored only together with their layers.
    package static let pushedImages = Table<String, PushedImage>(
        bucket: StoreBucket.images,
        prefix: "pushed/",
        codec: .json
    )
    /// By `HOST[:PORT][/PATH]`.
    package static let registryLogins = Table<String, RegistryLogin>(
        bucket: StoreBucket.images,
        prefix: "logins/",
        codec: .json,
        rebuild: .fromChosenBackup
    )

    // MARK: Nodes

    /// Each node's hardware and feature level. A tombstone here means that the node was forgotten.
    package static let nodeInfo: Table<String, NodeInfo> = nodeTable("capacity/", isCached: true)
    package static let nodeTunnels: Table<String, TunnelStatus> = nodeTable("tunnel/")
    package static let nodeGroups: Table<String, NodeGroupRecord> = nodeTable("group/", isCached: true)
    package static let nodeNetwork: Table<String, NetworkStatus> = nodeTable("network/")
    package static let nodeAddresses: Table<String, NodeAddresses> = nodeTable("addresses/")
    /// The state of each node's HTTP proxy. A node has a record only while its proxy is running or could be started.
    package static let nodeProxy: Table<String, ProxyReadiness> = nodeTable("proxy/")
    /// The ``proxyGeneration`` whose CA each node's proxy serves with.
    package static let nodeProxyGeneration: Table<String, String> = nodeTable("proxy-generation/")
    /// The nodes that are cordoned or draining. Unlike in the other node tables, any node may write another node's record.
    package static let nodeSchedule: Table<String, NodeSchedule> = nodeTable("schedule/")
    /// The changes that `sctl node label` made to each node's labels. Any node may write these too.
    package static let nodeLabels: Table<String, LabelOverrides> = nodeTable("labels/")
    /// The reason why a node cannot run containers. Healthy nodes have no record.
    package static let nodeTrouble: Table<String, NodeTrouble> = nodeTable("trouble/")
    package static let replicas: Table<NestedKey<ContainerID>, ReplicaStatus> = nodeTable("replicas/", isCached: true)
    /// The container behind each address. Unlike ``replicas``, it includes job runs and containers that have yet to start.
    static let networkMembers: Table<NestedKey<IPv4Address>, NetworkMember> = nodeTable("network-members/")
    /// The tables that need no flush on any node, for `StoreConfiguration.lazyPrefixes`.
    package static let lazyPrefixes: [StoreKey] = [replicas.layout, networkMembers.layout].map {
        StoreKey($0.bucket, $0.prefix)
    }

    /// Recent job runs, by container and node. They survive `sctl node remove`, so that the job's next node knows when the
    /// schedule last ran.
    package static let jobRuns = Table<NestedKey<String>, JobRun>(
        bucket: StoreBucket.nodes,
        prefix: "job-runs/",
        codec: .json
    )

    private static func nodeTable<Key, Value: Codable>(_ prefix: String, isCached: Bool = false) -> Table<Key, Value> {
        Table(bucket: StoreBucket.nodes, prefix: prefix, codec: .json, isCached: isCached, owner: .node)
    }

    // MARK: Volumes

    /// Which node has the primary of each volume. Claims survive `sctl node remove` and a node reinstall, so that the
    /// cluster can tell when a volume's data is missing.
    package static let volumeClaims = Table<NestedKey<String>, VolumeClaim>(
        bucket: StoreBucket.volumes,
        codec: .json,
        isCached: true
    )
    package static let volumes: Table<NestedKey<VolumeID>, VolumeStatus> = nodeTable("volumes/", isCached: true)
    package static let volumeTrash: Table<NestedKey<String>, TrashedVolume> = nodeTable("volume-trash/", isCached: true)
    /// The random id of each node's volume directory; see ``VolumeClaim/disk``.
    package static let volumeDisks: Table<String, String> = nodeTable("volume-disk/")
    /// The host paths that each app mounted before its latest command. The record outlives the app, as the data does.
    package static let hostPaths = Table<String, [HostPathUse]>(
        bucket: StoreBucket.nodes,
        prefix: "host-paths/",
        codec: .json
    )

    // MARK: Network

    /// The subnet that each node claims. Not restored, because a backup may come from a cluster with other nodes.
    package static let subnets = Table<String, IPv4Subnet>(
        bucket: StoreBucket.network,
        prefix: "subnets/",
        codec: .text,
        owner: .node
    )
    /// DNS records that users added, by name in lower case.
    package static let dnsRecords = Table<String, [Record]>(
        bucket: StoreBucket.nameserver,
        codec: .json,
        rebuild: .fromChosenBackup
    )

    // MARK: Proxy

    /// Caddy's certificates and keys, by path in its storage. `SharedCertificates` encrypts them with the gossip key.
    package static let proxyFiles = Table<String, [UInt8]>(bucket: StoreBucket.proxy, prefix: "files/", codec: .bytes)
    /// Changes whenever the cluster's CA is replaced. The proxies then discard their CA for private host names.
    package static let proxyGeneration = Table<SingleKey, String>(
        bucket: StoreBucket.proxy,
        prefix: "ca-generation",
        codec: .json,
        rebuild: .fromLatestBackup
    )

    /// The host name under which the proxies serve the dashboard.
    package static let dashboardHost = Table<SingleKey, String>(
        bucket: StoreBucket.proxy,
        prefix: "dashboard-host",
        codec: .json,
        rebuild: .fromChosenBackup
    )

    // MARK: Alerts

    /// By name.
    package static let alertReceivers: Table<String, AlertReceiver> = alertTable(
        "receivers/",
        rebuild: .fromChosenBackup
    )
    /// The alerts that a receiver has been sent and that have not been resolved yet, by receiver and ``Alert/id``.
    package static let sentAlerts: Table<NestedKey<String>, Alert> = alertTable("sent/")
    /// The image tags that have moved, by app.
    package static let imageUpdates: Table<String, ImageUpdates> = alertTable("image-updates/")
    /// Why host names have no certificate, by node and then by host name. Nodes without a failed order have no record.
    package static let certificateErrors: Table<String, [String: String]> = nodeTable("certificate-errors/")
    /// What `stellar doctor` would report as problems of each node's host, with the fixes. Sound hosts have no record.
    package static let hostProblems: Table<String, [String]> = nodeTable("host-problems/")
    /// By node and ``DiskMark/run``.
    package static let diskMarks: Table<NestedKey<String>, PublishedMark> = nodeTable("disk-marks/")
    /// The nodes that have found another machine's backups under their own key, each with that key's fingerprint.
    package static let forkedBackups: Table<String, String> = nodeTable("forked-backups/")
    /// When each node's proxy last crashed, in seconds since 1970.
    package static let proxyCrashes: Table<String, Int> = nodeTable("proxy-crashes/")
    /// Why the last delivery failed, by receiver.
    package static let deliveryErrors: Table<String, String> = alertTable("errors/")
    /// The percentage of free disk space of each node that is running out. Other nodes have no record.
    package static let lowDiskSpace: Table<String, Int> = nodeTable("low-disk/")
    /// The replicas that keep crashing, by node. Nodes without any have no record.
    package static let crashLoops: Table<String, [String]> = nodeTable("crash-loops/")
    /// By node, and then by app. An app is listed only while some node has errors for it.
    package static let serverErrors: Table<String, [String: ServerErrors]> = nodeTable("server-errors/")
    /// By node, and then by `app.service`. Nodes without any kills have no record.
    package static let outOfMemoryKills: Table<String, [String: OutOfMemoryKills]> = nodeTable("oom-kills/")

    private static func alertTable<Key, Value: Codable>(
        _ prefix: String,
        rebuild: Rebuild = .never
    ) -> Table<Key, Value> {
        Table(bucket: StoreBucket.alerts, prefix: prefix, codec: .json, rebuild: rebuild)
    }

    // MARK: Backups

    package static let backupSettings: Table<SingleKey, BackupSettings> = backupTable("settings")
    package static let backupPreferences: Table<SingleKey, BackupPreferences> = backupTable(
        "preferences",
        rebuild: .fromLatestBackup
    )
    /// By ``BackupOutcome/Kind``.
    package static let backupOutcomes: Table<String, BackupOutcome> = backupTable("outcomes/")
    package static let volumeBackups: Table<VolumeID, VolumeBackup> = backupTable("volumes/")
    /// Saved before a repository is created with it, so that a setup that fails later can be repeated.
    package static let generatedBackupPassword: Table<SingleKey, String> = backupTable("generated-password")
    package static let clusterRestore: Table<SingleKey, ClusterRestoreStatus> = backupTable("cluster-restore")
    /// By app. Read it with `awaitedSite(of:)`, because a record can outlast the wait.
    package static let awaitedSites: Table<String, AwaitedSite> = backupTable(
        "awaited-sites/",
        rebuild: .fromChosenBackup
    )
    /// By the node that found the record. Other nodes that it applies to need not reach the storage themselves.
    package static let retirements: Table<String, FoundRetirement> = backupTable("retirements/")
    /// The backup location whose ``retirements`` an admin has overruled, by node.
    package static let reinstatements: Table<String, String> = backupTable("reinstatements/")

    private static func backupTable<Key, Value: Codable>(
        _ prefix: String,
        rebuild: Rebuild = .never
    ) -> Table<Key, Value> {
        Table(bucket: StoreBucket.backups, prefix: prefix, codec: .json, rebuild: rebuild)
    }

    // MARK: Access

    /// The period in which hosts join without approval, by kind of window.
    package static let admissionWindow: Table<String, AccessWindow> = accessTable("join-windows/", codec: .json)
    /// The tokens with which new hosts join the cluster, by token id.
    package static let joinTokens: Table<String, AccessToken> = accessTable("join-tokens/", codec: .json)
    /// The notice of each CA that was replaced, by its fingerprint.
    package static let replacedAuthorities: Table<String, AccessReplacedAuthority> = accessTable(
        "replaced-cas/",
        codec: .json
    )
    /// The issued credentials, keyed by `ROLE/NAME/PREFIX`, where `PREFIX` is the start of the certificate's fingerprint.
    package static let credentials: Table<String, AccessCredential> = accessTable(
        "credentials/",
        codec: .json,
        rebuild: .fromLatestBackup
    )
    /// The tokens of the HTTP gateway, by their SHA-256 in hexadecimal. The tokens themselves are not stored.
    package static let bearerTokens: Table<String, BearerToken> = accessTable(
        "bearer-tokens/",
        codec: .json,
        rebuild: .fromLatestBackup
    )
    /// The name of each revoked certificate's owner, by fingerprint.
    package static let revokedCertificates: Table<String, String> = accessTable(
        "revoked-certificates/",
        codec: .json,
        rebuild: .fromLatestBackup
    )
    /// Nodes that an operator removed from the cluster. The value is always true.
    package static let removedNodes: Table<String, Bool> = accessTable("removed-nodes/", codec: .json)
    /// The address at which an admin last reached each node over SSH. Any node may write another node's record.
    package static let sshAddresses: Table<String, String> = nodeTable("ssh/")
    /// When the gossip key was last changed, in seconds since 1970.
    package static let gossipKeyTime: Table<SingleKey, Int64> = accessTable("gossip-key-time", codec: .json)
    /// The fingerprints of the gossip keys that recent rotations replaced, oldest first.
    package static let retiredGossipKeys: Table<SingleKey, [String]> = accessTable("retired-gossip-keys", codec: .json)
    /// The secret key of ``RevisionIDs``.
    static let revisionKey: Table<SingleKey, [UInt8]> = accessTable(
        "revision-key",
        codec: .bytes,
        rebuild: .fromLatestBackup
    )

    private static func accessTable<Key, Value>(
        _ prefix: String,
        codec: TableCodec<Value>,
        rebuild: Rebuild = .never
    ) -> Table<Key, Value> {
        Table(bucket: StoreBucket.access, prefix: prefix, codec: codec, rebuild: rebuild)
    }
}
