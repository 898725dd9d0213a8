package import StellarAPI
package import StellarCore
import StellarRPC
import StellarState
import StellarSystem

extension Caller {
    /// The identity from the caller's certificate, bearer token or app socket.
    package var identity: AccessIdentity? {
        if case .bearer(_, let uri) = self { return AccessIdentity(uri: uri) }
        guard case .unix(let path, _) = self else {
            return certificate?.uris.lazy.compactMap(AccessIdentity.init).first
        }
        return AppSocket(path: path).map {
            AccessIdentity(cluster: "", role: AccessRole(rawValue: $0.role.rawValue) ?? .view, name: "app/\($0.app)")
        }
    }

    /// A display name for the caller: an identity such as `admin alice`, a local user name, or an address.
    package var name: String { identity?.description ?? user.map(HostUser.name(of:)) ?? address }

    /// Whether the caller's role applies only to some apps.
    package var isLimited: Bool { identity?.apps.isEmpty == false }

    /// Whether the caller's role applies to an app, or to a service, replica or volume whose name starts with `APP.`.
    package func covers(name: String) -> Bool { identity?.covers(name: name) ?? true }

    /// Whether the caller's role applies to an app or a part of it.
    ///
    /// - Parameter target: nil for an invalid name, which only an unlimited role covers.
    package func covers(_ target: Selection?) -> Bool {
        guard let identity, !identity.apps.isEmpty else { return true }
        return target.map { identity.covers(app: $0.app) } ?? false
    }

    /// Refuses a caller whose role is limited to other apps.
    ///
    /// - Parameter names: apps, services, replicas or volumes. Empty means all apps.
    package func checkApps(_ names: [String]) throws(StellarError) {
        guard let identity, !identity.apps.isEmpty else { return }
        let targets = names.map { Selection($0) ?? VolumeID($0).map { Selection(app: $0.app) } }
        guard targets.isEmpty || !targets.allSatisfy(covers) else { return }
        throw identity.refusal(of: zip(names, targets).first { !covers($0.1) }?.0)
    }
}
