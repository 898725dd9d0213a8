import StellarAPI
import StellarPeers
import StellarRPC
import Testing

struct ReplacedNodeTests {
    /// A replaced node still serves other daemons, but must refuse the changes of root on their nodes.
    @Test func rootOnAnotherNodeIsAClient() {
        let ends = Caller.Ends(client: "10.0.0.2:1", server: "10.0.0.1:9000")
        let node = Caller.bearer(ends, identity: "stellar://c/node/b")
        #expect(node.isDaemon(metadata: [:]))
        #expect(!node.isDaemon(metadata: [NodeCertificate.rootHeader: "1"]))
        #expect(!Caller.bearer(ends, identity: "stellar://c/admin/b").isDaemon(metadata: [:]))
    }

    @Test func aForwardingDaemonIsNotRecordedAsTheUser() {
        let ends = Caller.Ends(client: "10.0.0.2:1", server: "10.0.0.1:9000")
        #expect(Caller.bearer(ends, identity: "stellar://c/node/b").userName(metadata: [:]).isEmpty)
        #expect(Caller.bearer(ends, identity: "stellar://c/admin/alice").userName(metadata: [:]) == "alice")
    }
}
