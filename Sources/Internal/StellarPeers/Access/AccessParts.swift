import StellarSystem

/// The access control components of a node in a secured cluster.
struct AccessParts: Sendable {
    var identity: NodeIdentity
    var records: AccessRecords
    var admissions: Admissions
    var gossipKeys: GossipKeys
    /// Fires when a CA rotation finishes and certificates from the old CA are no longer valid.
    let rotated = Alarm()

    var credentials: Credentials { Credentials(identity: identity, records: records) }
    var tokens: Tokens { Tokens(identity: identity, records: records) }
    var rotation: AuthorityRotation {
        AuthorityRotation(credentials: credentials, cluster: gossipKeys.cluster, finished: rotated)
    }
}
