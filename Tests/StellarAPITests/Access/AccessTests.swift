import StellarRPC
import SwiftProtobuf
import Testing

@testable import StellarAPI

/// Tests certificate identities and the roles that methods require.
@Suite struct AccessTests {
    @Test(arguments: ["ctr-01", "a b", "käfig", "x/y", "100%", "a,DNS:evil", "\n"])
    func identityNameRoundTripsThroughURI(name: String) {
        let identity = AccessIdentity(cluster: "c1", role: .node, name: name)
        #expect(AccessIdentity(uri: identity.uri) == identity)
        // OpenSSL reads a comma as the next name.
        #expect(identity.uri.utf8.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: ",") })
    }

    @Test(arguments: [
        "", "stellar://", "stellar://c1/node", "stellar://c1/node/", "stellar://c1/root/a", "stellar:///node/a",
        "https://c1/node/a", "stellar://c1/node/a/b", "stellar://c1/node/%zz", "stellar://c1/node/%ff",
        "stellar://c1/node/%f",
    ])
    func rejectsInvalidIdentityURIs(uri: String) {
        #expect(AccessIdentity(uri: uri) == nil)
    }

    @Test func rolesIncludeLowerRoles() {
        #expect(
            AccessRole.node.includes(.admin) && AccessRole.admin.includes(.deploy) && AccessRole.deploy.includes(.view)
        )
        #expect(
            !AccessRole.view.includes(.deploy) && !AccessRole.deploy.includes(.admin)
                && !AccessRole.admin.includes(.node)
        )
    }

    @Test func everyMethodHasOneRow() {
        #expect(MethodRule.all.map(\.method.path).sorted() == APISchema.shared.requests.keys.sorted())
    }

    @Test func onlyNodesCanCallAMethodWithoutARow() {
        #expect(MethodAccess.needed(for: RPCMethod(StellarMethods.Volumes.serviceName, "Unknown")) == .role(.node))
    }

    /// A row that expected another message would log no subject, and refuse limited logins.
    @Test func rowsReadTheRequestsOfTheirMethods() throws {
        let schema = APISchema.shared
        for rule in MethodRule.all {
            let request = try #require(schema.requests[rule.method.path])
            let start = schema.messages[request]?.values.first { $0.name == "start" }?.type
            var types = [rule.subject?.requestType]
            if case .named(let names) = rule.scope { types.append(names.requestType) }
            if case .subject = rule.scope { #expect(rule.subject != nil, "\(rule.method)") }
            for case let type? in types {
                let name = type.protoMessageName
                #expect(name == request || name == start, "\(rule.method)")
            }
        }
    }

    @Test func everyMethodOfTheAPIHasARole() {
        for path in APISchema.shared.requests.keys.sorted() {
            guard let method = RPCMethod(path: path) else {
                Issue.record("invalid method path \(path)")
                continue
            }
            let isForNodes = path.hasPrefix("/io.stellar.peer.v1.")
            #expect((MethodAccess.needed(for: method) == .role(.node)) == isForNodes, "\(path)")
        }
    }

    @Test func unauthenticatedClientsCanOnlyGetCAOrJoin() {
        let open = APISchema.shared.requests.keys.filter { path in
            RPCMethod(path: path).map { MethodAccess.needed(for: $0) == .everyone } ?? true
        }
        #expect(Set(open) == [StellarMethods.Access.authority.path, StellarMethods.Access.join.path])
    }

    @Test func aRoleCanBeLimitedToApps() {
        var identity = AccessIdentity(cluster: "c", role: .deploy, name: "ci")
        #expect(identity.covers(app: "shop"))
        identity.apps = ["shop-*", "blog"]
        #expect(AccessIdentity(uri: identity.uri) == identity)
        #expect(
            ["shop-eu", "blog", "shop", "blog2", "", "blog\0x"].filter(identity.covers(app:)) == ["shop-eu", "blog"]
        )
        for uri in ["deploy/ci/", "deploy/ci/%", "deploy/ci/[a]", "admin/a/shop"] {
            #expect(AccessIdentity(uri: "stellar://c/" + uri) == nil)
        }
    }
}
