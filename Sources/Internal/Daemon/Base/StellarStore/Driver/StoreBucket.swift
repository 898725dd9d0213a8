/// The bucket names.
package enum StoreBucket {
    package static let apps = "stellar.v1.apps"
    /// The nodes of replicas that moved outside of a command or rollout.
    package static let placements = "stellar.v1.placements"
    /// What operators have decided about single services and secrets.
    package static let overrides = "stellar.v1.overrides"
    /// Deletions of apps that a concurrent deploy may override.
    package static let removals = "stellar.v1.removals"
    /// The status of rollouts.
    package static let rollouts = "stellar.v1.rollouts"
    /// The last state of each app that a user was told had succeeded.
    package static let confirmed = "stellar.v1.confirmed"
    /// The node that holds each volume's primary.
    package static let volumes = "stellar.v1.volumes"
    /// The versions that apps have had.
    package static let history = "stellar.v1.history"
    /// The content of the files that are deployed with apps.
    package static let files = "stellar.v1.files"
    /// The secrets of apps.
    package static let secrets = "stellar.v1.secrets"
    /// The tags of pushed images, and the credentials of registries.
    package static let images = "stellar.v1.images"
    /// The nodes' subnets. The local bucket of this name has this node's IP allocations.
    package static let network = "stellar.v1.network"
    /// The DNS records that users added.
    package static let nameserver = "stellar.v1.nameserver"
    /// The certificates of the proxies, encrypted.
    package static let proxy = "stellar.v1.proxy"
    /// Cluster membership and client credentials.
    package static let access = "stellar.v1.access"
    /// The settings and outcomes of backups.
    package static let backups = "stellar.v1.backups"
    /// The receivers of alerts, and the alerts that were sent to them.
    package static let alerts = "stellar.v1.alerts"
    /// The status and settings of nodes, and of the replicas and volumes on them.
    package static let nodes = "stellar.v1.nodes"
    /// The store's own state.
    package static let store = "stellar.v1.store"
}
