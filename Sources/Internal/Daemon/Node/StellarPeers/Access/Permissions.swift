import FoundationEssentials
package import StellarAPI
package import StellarCore
package import StellarPlanning
package import StellarRPC
package import StellarState
import StellarSystem
import SwiftProtobuf

/// Enforces the role rules that go beyond method access (``MethodAccess``): which data a caller sees, and which
/// settings it may use in an app.
package struct Permissions: Sendable {
    private let role: @Sendable (Caller) -> AccessRole
    package let policy: PrivilegePolicy

    package init(policy: PrivilegePolicy = PrivilegePolicy(), role: @escaping @Sendable (Caller) -> AccessRole) {
        self.policy = policy
        self.role = role
    }

    /// Returns an app without the fields that the caller may not see.
    package func shown(_ app: ApplicationApp, to caller: Caller) -> ApplicationApp { shown([app], to: caller)[0] }

    package func shown(_ apps: [ApplicationApp], to caller: Caller) -> [ApplicationApp] {
        role(caller).includes(.deploy) ? apps : apps.map(\.withoutSecrets)
    }

    /// Whether a caller may see free text, and the names of variables and other secret settings.
    package func showsDetails(to caller: Caller) -> Bool { role(caller).includes(.deploy) }

    /// The client that a call acts for. If another node relays the call, this is the client of that node.
    ///
    /// - Throws: `StellarError` if the relayed identity is malformed.
    package func requester(of call: RPCServerCall) throws(StellarError) -> Requester {
        let (caller, role) = (call.caller, self.role(call.caller))
        // Only nodes may speak for others. They have every right already, so the header can only reduce access.
        if role == .node, let uri = call.metadata[Requester.header] {
            guard let relayed = Requester(relayed: uri, policy: policy) else {
                throw StellarError(.invalidArgument, "invalid \(Requester.header) header")
            }
            return relayed
        }
        let name = caller.userName(metadata: call.metadata)
        return Requester(name: name, role: role, apps: caller.identity?.apps ?? [], policy: policy)
    }
}

extension ApplicationApp {
    /// The app without its secrets and free text. A spec that cannot be decoded is left out.
    var withoutSecrets: ApplicationApp {
        var app = self
        // The replicas of a service share a spec, so decode each spec once.
        var redacted: [String: RuntimeReplica] = [:]
        app.replicas = replicas.map { replica in
            var visible =
                redacted[replica.spec] ?? replica.decodedSpec.map { RuntimeReplica($0.withoutFreeText) }
                ?? RuntimeReplica()
            redacted[replica.spec] = visible
            visible.name = replica.name
            visible.node = replica.node
            visible.labels = ContainerLabels.withoutUsersValues(replica.labels)
            visible.imageDigest = replica.imageDigest
            if replica.hasStatus { visible.status = replica.status }
            return visible
        }
        app.clearDefinition()
        app.labels = ContainerLabels.withoutUsersValues(labels)
        if let spec = definition.decodedSpec { app.definition = ApplicationCreateRequest(spec.withoutFreeText) }
        return app
    }
}

extension Caller {
    /// Whether a call comes from another daemon. Root on that daemon's node has the same certificate, but is a client.
    package func isDaemon(metadata: RPCMetadata) -> Bool {
        identity?.role == .node && metadata[NodeCertificate.rootHeader] == nil
    }

    /// The name to record for a call that names no other client. It is empty for local root, also if a daemon forwards its call.
    package func userName(metadata: RPCMetadata) -> String {
        guard !isDaemon(metadata: metadata) else { return "" }
        return identity?.name ?? user.flatMap { $0 == 0 ? nil : HostUser.name(of: $0) } ?? ""
    }
}
