package import StellarCore

/// Decides which settings of a service can give control of a node, and therefore need the role admin.
package struct PrivilegePolicy: Sendable {
    /// Host directories that the role deploy may mount. Subdirectories are excluded: another app could replace one with a symlink.
    package var allowedMounts: [String] = []

    package init(allowedMounts: [String] = []) {
        self.allowedMounts = allowedMounts
    }

    /// These sysctls let a container answer for, or send from, another container's address (ip-sysctl.rst of Linux).
    private static let spoofing = ["proxy_arp", "proxy_ndp", "nonlocal_bind"]

    /// Describes the settings of a service that need the role admin.
    func privileges(of service: Service) -> [String] {
        var found: [String] = []
        if service.privileged { found.append("privileged") }
        if !service.capabilities.add.isEmpty { found.append("added capabilities") }
        // API access would let the app's author keep a role after their login is revoked.
        if service.api != nil { found.append("api") }
        if !service.devices.isEmpty { found.append("devices") }
        if service.runtime.hasSlash { found.append("runtime \(service.runtime)") }
        if (service.resources.outOfMemoryScore ?? 0) < 0 { found.append("an oom_score_adj below 0") }
        found += service.sysctls.keys.filter { name in Self.spoofing.contains { name.contains($0) } }.sorted().map {
            "the sysctl \($0)"
        }
        // Directives can read the keys of all certificates, and reach any address from the node.
        if service.endpoints.contains(where: { !($0.http?.directives ?? []).isEmpty }) {
            found.append("directives of the proxy")
        }
        if service.endpoints.contains(where: { $0.http?.readsHost == true }) {
            found.append("files or variables of the node in settings of the proxy")
        }
        // runc trusts the files at these paths while it is still running as root on the node.
        let destinations = service.mounts.map(\.destination) + service.volumes.map(\.destination)
        found += destinations.filter { $0.isKernelPath && $0.pathParts != ["dev", "shm"] }.map { "a mount at \($0)" }
        found += service.mounts.filter { !isAllowed($0) }.map { mount in
            mount.type == "bind"
                ? "the mount of \(mount.source) (see --allowed-mount)" : "a mount of type \(mount.type)"
        }
        return found
    }

    /// Whether a container of the service needs the role admin. Endpoints configure the proxy, so they do not count here.
    package func needsAdmin(containerOf service: Service) -> Bool {
        var service = service
        service.endpoints = []
        return !privileges(of: service).isEmpty
    }

    private func isAllowed(_ mount: Mount) -> Bool {
        switch mount.type {
        case "tmpfs", "mqueue": return Mount.operations.isDisjoint(with: mount.options)
        case "bind":
            let parts = mount.source.pathParts
            return allowedMounts.contains { $0.pathParts.elementsEqual(parts) { $0.utf8.elementsEqual($1.utf8) } }
        default: return false
        }
    }
}

extension Endpoint.HTTP {
    /// Caddy replaces `{file.PATH}` and `{env.NAME}` in headers.
    fileprivate var readsHost: Bool {
        if case .files = certificate { return true }
        return [headers, proxyUpstreamHeaders].joined().contains { name, value in
            ["{file.", "{env."].contains { (name + value).utf8.contains($0.utf8) }
        }
    }
}
