package import StellarAPI
package import StellarCore
package import StellarPlanning

/// The identity and role of the client on whose behalf an operation runs, with permission checks for apps, containers and volumes.
///
/// Run each check on the node that performs the action, against the same value that the action uses. A value from an earlier
/// lookup may have changed in between.
package struct Requester: Sendable {
    /// The daemon itself, which has all permissions. Work that a client asks for must use that client instead.
    package static let daemon = Requester(role: .node)

    /// The gRPC header that carries the original client's name and role when one node forwards a call to another node.
    package static let header = "stellar-requester"
    /// The size limit of the ``header`` value, enough for a client name and 16 app name patterns, percent-encoded.
    private static let maximumHeaderBytes = 4096

    /// The client's user name; empty for the local root user and for the daemon itself.
    package var name = ""
    package var role: AccessRole
    /// Name patterns of the apps that this client may access. Empty means all apps.
    package var apps: [String] = []
    package var policy = PrivilegePolicy()

    package init(
        name: String = "",
        role: AccessRole,
        apps: [String] = [],
        policy: PrivilegePolicy = PrivilegePolicy()
    ) {
        self.name = name
        self.role = role
        self.apps = apps
        self.policy = policy
    }

    /// A requester with the role deploy, for checks on behalf of an app that was deployed without the role admin.
    package static let restricted = Requester(role: .deploy)

    package var isAdmin: Bool { role.includes(.admin) }

    package func covers(app: String) -> Bool { identity.covers(app: app) }

    private var identity: AccessIdentity {
        var identity = AccessIdentity(cluster: "relayed", role: role, name: name.isEmpty ? "root" : name)
        identity.apps = apps
        return identity
    }

    /// This client's identity, encoded for the ``header`` of a forwarded call; nil for the daemon itself and the local root
    /// user.
    package var relayed: String? { role == .node ? nil : identity.uri }

    /// Checks that this client may deploy `app`.
    ///
    /// - Throws: `StellarError` if the client is limited to other apps, or if the app has settings that require the admin role.
    package func checkAccess(to app: App) throws(StellarError) {
        guard !isAdmin else { return }
        guard covers(app: app.name) else {
            throw identity.refusal(of: app.name)
        }
        let privileges = app.services.flatMap { service in
            policy.privileges(of: service).map { "\(app.name).\(service.name): \($0)" }
        }
        if !privileges.isEmpty { try requireAdmin(because: privileges.joined(separator: "; ")) }
    }

    /// Checks that this client may replace, delete or run commands in an existing app. During a rollout, the client needs
    /// access to the old revisions too.
    ///
    /// - Parameter desired: nil if the app does not exist, which always passes. A deleted app's containers and volumes may
    ///   remain, so the caller must also check whether those are marked as admin-only.
    package func checkAccess(toExisting desired: DesiredApp?) throws(StellarError) {
        for app in desired?.specs ?? [] { try checkAccess(to: app) }
    }

    package func requireAdmin(because reason: @autoclosure () -> String) throws(StellarError) {
        guard isAdmin else { throw StellarError(.permissionDenied, "\(reason()); this requires the admin role") }
    }
}

extension Requester {
    /// Parses the client identity in the ``header`` of a call forwarded by another node; nil if the value is too long or
    /// malformed.
    package init?(relayed uri: String, policy: PrivilegePolicy) {
        guard uri.utf8.count <= Self.maximumHeaderBytes, let identity = AccessIdentity(uri: uri) else { return nil }
        self.init(name: identity.name, role: identity.role, apps: identity.apps, policy: policy)
    }
}

extension AccessIdentity {
    /// The error for a command about `target`, which this login does not cover; nil stands for all apps.
    package func refusal(of target: String?) -> StellarError {
        let advice =
            target?.nonEmpty.map {
                ", and cannot use \(quoted($0)). A compose project is named after its directory, unless you add -p APP or set \"name:\" in its file"
            } ?? "; this command must name one of these apps, as in: \(Remedy("events", "--app", "APP"))"
        return StellarError(
            .permissionDenied,
            "the login \(name) is limited to the apps \(apps.joined(separator: ", "))\(advice)"
        )
    }
}
