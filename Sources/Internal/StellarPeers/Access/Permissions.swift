import FoundationEssentials
package import StellarAPI
import StellarCore
package import StellarRPC
package import StellarState
import StellarSystem
import SwiftProtobuf

/// Enforces the role rules that go beyond method access (``MethodAccess``): which data a caller sees, and which
/// settings it may use in an app.
package struct Permissions: Sendable {
    /// nil in an open cluster, where everyone may do everything.
    var roles: (@Sendable (Caller) -> AccessRole)?
    package var policy = PrivilegePolicy()

    package init(roles: (@Sendable (Caller) -> AccessRole)? = nil, policy: PrivilegePolicy = PrivilegePolicy()) {
        self.roles = roles
        self.policy = policy
    }

    package var isOpen: Bool { roles == nil }

    private func role(_ caller: Caller) -> AccessRole { roles?(caller) ?? caller.identity?.role ?? .node }

    /// Returns an app without the fields that the caller may not see.
    package func shown(_ app: ApplicationApp, to caller: Caller) -> ApplicationApp { shown([app], to: caller)[0] }

    package func shown(_ apps: [ApplicationApp], to caller: Caller) -> [ApplicationApp] {
        role(caller).includes(.deploy) ? apps : apps.map(\.withoutSecrets)
    }

    /// Returns a container without the fields that the caller may not see.
    package func shown(_ container: RuntimeContainer, to caller: Caller) -> RuntimeContainer {
        shown([container], to: caller)[0]
    }

    package func shown(_ containers: [RuntimeContainer], to caller: Caller) -> [RuntimeContainer] {
        role(caller).includes(.deploy) ? containers : containers.map(\.withoutSecrets)
    }

    /// Whether a caller may learn the names of variables and other secret settings.
    package func showsSecretNames(to caller: Caller) -> Bool { role(caller).includes(.deploy) }

    /// An app's versions with the differences that a caller may see.
    package func shown(_ versions: [ApplicationVersion], to caller: Caller) -> [ApplicationVersion] {
        guard !showsSecretNames(to: caller) else { return versions }
        return versions.map {
            var version = $0
            version.diff.removeAll { [$0.oldValue, $0.newValue].contains(FieldChange.mask) }
            return version
        }
    }

    /// The client that a call acts for. If another node relays the call, this is the client of that node.
    ///
    /// - Throws: `StellarError` if the relayed identity is malformed.
    func requester(of call: RPCServerCall) throws(StellarError) -> Requester {
        let (caller, role) = (call.caller, role(call.caller))
        // Only nodes may speak for others. They have every right already, so the header can only reduce access.
        if role == .node, let uri = call.metadata[Requester.header] {
            guard let relayed = Requester(relayed: uri, policy: policy) else {
                throw StellarError(.invalidArgument, "invalid \(Requester.header) header")
            }
            return relayed
        }
        let name = caller.identity?.name ?? caller.user.flatMap { $0 == 0 ? nil : HostUser.name(of: $0) }
        return Requester(
            name: name ?? "",
            role: role,
            apps: caller.identity?.apps ?? [],
            shared: caller.identity?.shared ?? SharedGrant(),
            policy: policy
        )
    }

    /// Runs `body` with ``Requester/current`` set to the client of a call.
    package func acting<Result>(for call: RPCServerCall, _ body: () async throws -> Result) async throws -> Result {
        try await Requester.$current.withValue(try requester(of: call), operation: body)
    }

}

extension ApplicationApp {
    /// The app without the fields that the field table marks as secret. A spec that cannot be decoded is left out.
    var withoutSecrets: ApplicationApp {
        var app = self
        // The replicas of a service share a spec, so decode each spec once.
        var redacted: [String: RuntimeService] = [:]
        app.services = services.map { replica in
            var visible =
                redacted[replica.spec] ?? replica.decodedSpec.map { RuntimeService($0.redacted) } ?? RuntimeService()
            redacted[replica.spec] = visible
            visible.clearReplicas()
            visible.name = replica.name
            visible.node = replica.node
            visible.labels = replica.labels
            visible.imageDigest = replica.imageDigest
            if replica.hasStatus { visible.status = replica.status }
            return visible
        }
        app.clearDefinition()
        if var visible = definition.decodedSpec {
            visible.services = visible.services.map(\.redacted)
            app.definition = ApplicationCreateRequest(visible)
        }
        return app
    }
}

extension RuntimeContainer {
    /// The container without its OCI spec and its extensions, which contain the environment or a hash of it.
    var withoutSecrets: RuntimeContainer {
        var container = self
        container.clearSpec()
        container.extensions = [:]
        return container
    }
}
