package import StellarCore

/// Decides which settings of a service can give control of a node, and therefore need the role admin.
package struct PrivilegePolicy: Sendable {
    /// Host directories that the role deploy may mount. Subdirectories are excluded: another app could replace one with a symlink.
    package var allowedMounts: [String] = []

    package init(allowedMounts: [String] = []) {
        self.allowedMounts = allowedMounts
    }

    /// Describes the settings of a service that need the admin role. The field table in StellarCore has the rules.
    func privileges(of service: Service) -> [String] { service.privileges(allowedMounts: allowedMounts) }

    /// Whether a container of the service needs the role admin. Endpoints configure the proxy, so they do not count here.
    package func needsAdmin(containerOf service: Service) -> Bool {
        var service = service
        service.endpoints = []
        return !privileges(of: service).isEmpty
    }
}
