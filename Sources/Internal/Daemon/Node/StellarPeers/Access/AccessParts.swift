/// The access control components of a node.
package struct AccessParts: Sendable {
    package var identity: NodeIdentity
    package var records: AccessRecords
    package var admissions: Admissions
    package var gossipKeys: GossipKeys

    package init(identity: NodeIdentity, records: AccessRecords, admissions: Admissions, gossipKeys: GossipKeys) {
        self.identity = identity
        self.records = records
        self.admissions = admissions
        self.gossipKeys = gossipKeys
    }

    package var credentials: Credentials { Credentials(identity: identity, records: records) }
    package var tokens: Tokens { Tokens(identity: identity, records: records) }
}
