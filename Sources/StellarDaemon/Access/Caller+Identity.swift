import StellarAPI
import StellarCore
import StellarRPC
import StellarSystem

extension Caller {
    /// The name in its certificate, or that of the app whose socket it uses.
    var identity: AccessIdentity? {
        guard case .unix(let path, _) = self else {
            return certificate?.uris.lazy.compactMap(AccessIdentity.init).first
        }
        return AppSocket(path: path).map {
            AccessIdentity(cluster: "", role: AccessRole(rawValue: $0.role.rawValue) ?? .view, name: "app/\($0.app)")
        }
    }

    /// Who made the call, for people: `admin alice`, a user of this host, or an address.
    var name: String { identity?.description ?? user.map(HostUser.name(of:)) ?? address }

    /// Whether its role holds for an app, a service, a replica or a volume.
    func covers(_ name: String) -> Bool { identity?.covers(app: String(name.prefix { $0 != "." })) ?? true }

    /// Refuses a caller whose role is limited to other apps.
    ///
    /// - Parameter names: of apps or their parts; none means all.
    func checkApps(_ names: [String]) throws(AccessError) {
        guard let identity, !identity.apps.isEmpty, names.isEmpty || !names.allSatisfy(covers) else { return }
        throw AccessError(
            .permissionDenied,
            "\(identity) is limited to the apps \(identity.apps.joined(separator: ", ")); name one of them"
        )
    }

    /// Runs a command for the caller, whose name is then in its record (``Requester``).
    func requesting<Result: Sendable>(_ command: () async throws -> Result) async rethrows -> Result {
        let name = identity?.name ?? user.flatMap { $0 == 0 ? nil : HostUser.name(of: $0) }
        return try await Requester.$name.withValue(name ?? "", operation: command)
    }
}
