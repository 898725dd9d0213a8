package import StellarCore

/// The socket through which the containers of an app use the API. Its path says whose it is, and with which role: only they have its
/// folder, so there is no secret that could leak, expire or need a hole in the firewall.
package struct AppSocket: Sendable, Hashable {
    package var app: String
    package var role: Service.APIRole

    package init(app: String, role: Service.APIRole) {
        self.app = app
        self.role = role
    }

    /// Where clients look for the daemon of their machine.
    package static let mountPoint = "/run/stellar"
    private static let parentName = "app-sockets"

    /// The folder of all of them.
    package static func parent(in stateDirectory: String) -> String { "\(stateDirectory)/\(parentName)" }

    /// Containers mount the folder, since each start of the daemon makes a new socket.
    package func folder(in stateDirectory: String) -> String {
        "\(Self.parent(in: stateDirectory))/\(app).\(role.rawValue)"
    }

    package func path(in stateDirectory: String) -> String { "\(folder(in: stateDirectory))/stellar.sock" }
}

extension AppSocket {
    /// nil where the slot has none.
    package init?(_ slot: Slot) {
        guard let role = slot.service.api else { return nil }
        self.init(app: slot.id.app, role: role)
    }

    /// nil for the path of any other socket.
    package init?(path: String) {
        let folders = path.pathParts.dropLast().suffix(2)
        guard folders.first == Self.parentName, let words = folders.last?.split(separator: "."), words.count == 2,
            let role = Service.APIRole(rawValue: String(words[1]))
        else { return nil }
        self.init(app: String(words[0]), role: role)
    }
}
