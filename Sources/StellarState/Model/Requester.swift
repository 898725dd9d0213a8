package import StellarAPI
package import StellarCore

/// The client that a task acts for, and the checks of its role against apps, containers and volumes.
///
/// Run these checks on the node that acts, against the value that the action uses. A check on an earlier lookup can be raced.
package struct Requester: Sendable {
    /// Outside of an API call this is the daemon itself, which may do everything.
    @TaskLocal package static var current = Requester()

    /// The gRPC header in which a node passes the requester to another node.
    package static let header = "stellar-requester"
    /// A name and 16 app patterns, percent-encoded, fit into this.
    private static let maximumHeaderBytes = 4096

    /// Empty for root on a node and for the daemon.
    package var name = ""
    package var role = AccessRole.node
    /// Patterns of the apps that the role is limited to. Empty means all apps.
    package var apps: [String] = []
    package var policy = PrivilegePolicy()

    package init(
        name: String = "",
        role: AccessRole = AccessRole.node,
        apps: [String] = [],
        policy: PrivilegePolicy = PrivilegePolicy()
    ) {
        self.name = name
        self.role = role
        self.apps = apps
        self.policy = policy
    }

    package var isAdmin: Bool { role.includes(.admin) }

    private var identity: AccessIdentity {
        var identity = AccessIdentity(cluster: "relayed", role: role, name: name.isEmpty ? "root" : name)
        identity.apps = apps
        return identity
    }

    /// The value of ``header``; nil if the daemon acts for itself or for root.
    package var relayed: String? { role == .node ? nil : identity.uri }

    /// Checks that the requester may deploy this app.
    ///
    /// - Throws: ``Cause`` that lists the settings that need the role admin.
    package func checkAccess(to app: App) throws(Cause) {
        guard !isAdmin else { return }
        guard identity.covers(app: app.name) else {
            throw Cause(.permissionDenied, "\(identity) is limited to the apps \(apps.joined(separator: ", "))")
        }
        let privileges = app.services.flatMap { service in
            policy.privileges(of: service).map { "\(app.name).\(service.name): \($0)" }
        }
        if !privileges.isEmpty { try requireAdmin(because: privileges.joined(separator: "; ")) }
    }

    /// Checks that the requester may replace, delete or enter an existing app. During a rollout, every revision counts.
    ///
    /// - Parameter desired: nil if there is no such app. Its containers and volumes may still exist, so check their marks too.
    package func checkAccess(toExisting desired: DesiredApp?) throws(Cause) {
        for app in desired?.specs ?? [] { try checkAccess(to: app) }
    }

    package func requireAdmin(because reason: @autoclosure () -> String) throws(Cause) {
        guard isAdmin else { throw Cause(.permissionDenied, "\(reason()); this needs the role admin") }
    }
}

extension Requester {
    /// Parses the value of ``header``.
    package init?(relayed uri: String, policy: PrivilegePolicy) {
        guard uri.utf8.count <= Self.maximumHeaderBytes, let identity = AccessIdentity(uri: uri) else { return nil }
        self.init(name: identity.name, role: identity.role, apps: identity.apps, policy: policy)
    }
}
