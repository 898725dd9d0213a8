import StellarCore

extension Endpoint {
    fileprivate var dependsOnAddress: Bool {
        guard `protocol` == .http, let host else { return false }
        return http?.allowedNetworks.isEmpty == false || Self.mayBePrivate(host)
    }
}

extension App {
    /// Whether the proxy admits the visitors of one of the app's endpoints by their address.
    var admitsByAddress: Bool { services.contains { $0.endpoints.contains(where: \.dependsOnAddress) } }
}

extension DesiredApp {
    /// Whether this state has turned on ``Release/checksContainers``.
    package func startsCheckingContainers(since previous: DesiredApp?) -> Bool {
        release.checksContainers && previous?.release.checksContainers != true
    }

    /// Tells the user that containers may lose access to the app's sites; nil if none had any.
    package func containerWarning(since previous: DesiredApp?) -> String? {
        guard startsCheckingContainers(since: previous), previous?.release.app.admitsByAddress == true else {
            return nil
        }
        return
            "from now on, the private host names and allow lists of \(name) admit a container only if it shares a network "
            + "with the service, or if its own address is listed. Give other containers that need access a common network"
    }
}
