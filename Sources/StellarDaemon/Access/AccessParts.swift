import StellarSystem

/// What a node of a secured cluster has to do with access.
struct AccessParts: Sendable {
    var identity: NodeIdentity
    var records: AccessRecords
    var admissions: Admissions
    var gossipKeys: GossipKeys
    /// Rings when the certificates of the old authority count no more.
    let rotated = Alarm()

    var credentials: Credentials { Credentials(identity: identity, records: records) }
    var tokens: Tokens { Tokens(identity: identity, records: records) }
    var rotation: AuthorityRotation {
        AuthorityRotation(credentials: credentials, cluster: gossipKeys.cluster, finished: rotated)
    }
}
