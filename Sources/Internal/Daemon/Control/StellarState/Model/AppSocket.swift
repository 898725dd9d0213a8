package import StellarCore
package import StellarPlanning

/// The Unix socket through which an app's containers call the Stellar API.
///
/// The socket's path identifies the app and its role. Only that app's containers mount the socket's directory, so no token
/// or firewall rule is needed.
package struct AppSocket: Sendable, Hashable {
    package var app: String
    package var role: Service.APIRole

    package init(app: String, role: Service.APIRole) {
        self.app = app
        self.role = role
    }

    /// The directory in which clients look for the local daemon's socket.
    package static let mountPoint = "/run/stellar"
    private static let parentName = "app-sockets"

    /// The directory that contains the socket directories of all apps.
    package static func parent(in stateDirectory: String) -> String { "\(stateDirectory)/\(parentName)" }

    /// The host directory that contains the socket. Containers mount the directory instead of the socket itself, because the
    /// daemon recreates the socket at each start.
    package func folder(in stateDirectory: String) -> String {
        "\(Self.parent(in: stateDirectory))/\(app).\(role.rawValue)"
    }

    package func path(in stateDirectory: String) -> String { "\(folder(in: stateDirectory))/stellar.sock" }
}

extension AppSocket {
    /// The API socket for a replica; nil if the replica's service has no API access.
    package init?(_ slot: Slot) {
        guard let role = slot.service.api else { return nil }
        self.init(app: slot.id.app, role: role)
    }

    /// Parses the app and role from a socket's path; nil if the path is not an app socket path.
    package init?(path: String) {
        let folders = path.pathParts.dropLast().suffix(2)
        guard folders.first == Self.parentName, let words = folders.last?.split(separator: "."), words.count == 2,
            let role = Service.APIRole(rawValue: String(words[1]))
        else { return nil }
        self.init(app: String(words[0]), role: role)
    }
}
