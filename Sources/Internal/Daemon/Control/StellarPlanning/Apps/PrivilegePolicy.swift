package import StellarCore

/// Decides which service settings could give a container control of its node, and therefore require the admin role.
package struct PrivilegePolicy: Sendable {
    /// Host directories that users with the deploy role may bind-mount. Their subdirectories are not allowed, because
    /// another app could replace a subdirectory with a symlink.
    package var allowedMounts: [String] = []
    /// The HTTP gateway's port. A service that publishes it would receive the API tokens of the gateway's clients.
    package var gatewayPort: UInt16?

    package init(allowedMounts: [String] = [], gatewayPort: UInt16? = nil) {
        self.gatewayPort = gatewayPort
        self.allowedMounts = allowedMounts
    }

    /// Describes each setting of `service` that requires the admin role. `Service.privileges` in StellarCore defines the
    /// rules.
    package func privileges(of service: Service) -> [String] {
        var found = service.privileges(allowedMounts: allowedMounts)
        if let gatewayPort, App(name: "", services: [service]).publishes(tcpPort: Int(gatewayPort)) {
            found.append("port \(gatewayPort), which is the HTTP API's")
        }
        return found
    }

    /// Whether access to the service's containers requires the admin role. Endpoint settings are ignored, because they
    /// configure the proxy and not the container.
    package func needsAdmin(containerOf service: Service) -> Bool {
        var service = service
        service.endpoints = []
        return !privileges(of: service).isEmpty
    }
}
