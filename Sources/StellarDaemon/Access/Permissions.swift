import FoundationEssentials
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

/// What a role allows beyond the choice of methods (``MethodAccess``): what it sees, and what it may put into an app.
struct Permissions: Sendable {
    /// nil in an open cluster, where everyone may do everything.
    var roles: (@Sendable (Caller) -> AccessRole)?
    /// Directories of hosts that apps of the role `deploy` may mount. What is below them may be a link of another app to anywhere.
    var allowedMounts: [String] = []

    var isOpen: Bool { roles == nil }

    private func role(_ caller: Caller) -> AccessRole { roles?(caller) ?? caller.identity?.role ?? .node }

    /// An app as a caller may see it.
    func shown(_ app: ApplicationApp, to caller: Caller) -> ApplicationApp { shown([app], to: caller)[0] }

    func shown(_ apps: [ApplicationApp], to caller: Caller) -> [ApplicationApp] {
        let isTrusted = role(caller).includes(.deploy)
        return apps.map { app in
            guard caller.covers(app.name) else { return app.withoutSecrets.withoutOutput }
            return isTrusted ? app : app.withoutSecrets
        }
    }

    /// A container as a caller may see it.
    func shown(_ container: RuntimeContainer, to caller: Caller) -> RuntimeContainer {
        shown([container], to: caller)[0]
    }

    func shown(_ containers: [RuntimeContainer], to caller: Caller) -> [RuntimeContainer] {
        // Once for all: it can be a query to the kernel.
        let isTrusted = role(caller).includes(.deploy)
        return containers.map { isTrusted && caller.covers($0.id) ? $0 : $0.withoutSecrets }
    }

    /// Checks that an app cannot make its author root on a node, unless the author may be that.
    ///
    /// - Throws: ``AccessError`` with everything that is refused.
    func check(_ app: App, by caller: Caller) throws(AccessError) {
        guard !role(caller).includes(.admin) else { return }
        let problems = app.services.flatMap { service in
            self.problems(service).map { "\(app.name).\(service.name): \($0)" }
        }
        guard !problems.isEmpty else { return }
        throw AccessError(.permissionDenied, problems.joined(separator: "; ") + "; this needs the role admin")
    }

    /// The same for each form that replicas of an app have: during a rollout there are several.
    func check(formsOf desired: DesiredApp?, by caller: Caller) throws(AccessError) {
        for app in desired?.forms ?? [] { try check(app, by: caller) }
    }

    /// Checks that an app takes no name below the wildcard host of an app that is not the caller's: it would get those requests.
    /// A name that the app has already stays its own.
    func checkHosts(of app: App, among others: some Collection<DesiredApp>, by caller: Caller) throws(AccessError) {
        func hosts(_ app: App) -> [String] { app.services.flatMap(\.endpoints).compactMap { $0.host?.lowercased() } }
        let served = Set(others.first { $0.app.name == app.name }?.forms.flatMap(hosts) ?? [])
        let holders = ProxyRoutes(others.filter { !caller.covers($0.app.name) }).holders
        for host in hosts(app) where !served.contains(host) {
            guard let holder = holders["*" + host.drop { $0 != "." }] else { continue }
            throw AccessError(
                .permissionDenied,
                "the app \(holder) serves \(host); this needs a login for that app, too"
            )
        }
    }

    /// With parameters of these names, the kernel answers or sends for a neighbour's address (ip-sysctl.rst of Linux).
    private static let spoofing = ["proxy_arp", "proxy_ndp", "nonlocal_bind"]

    private func problems(_ service: Service) -> [String] {
        var problems: [String] = []
        if service.privileged { problems.append("privileged") }
        if !service.capabilities.add.isEmpty { problems.append("added capabilities") }
        // Its author would keep the role after a revocation.
        if service.api != nil { problems.append("api") }
        if !service.devices.isEmpty { problems.append("devices") }
        if service.runtime.hasSlash { problems.append("runtime \(service.runtime)") }
        if (service.resources.outOfMemoryScore ?? 0) < 0 { problems.append("an oom_score_adj below 0") }
        problems += service.sysctls.keys.filter { name in Self.spoofing.contains { name.contains($0) } }.sorted().map {
            "the sysctl \($0)"
        }
        // The proxy runs as root, and could call the API for it.
        if service.endpoints.contains(where: { !($0.http?.directives ?? []).isEmpty }) {
            problems.append("directives of the proxy")
        }
        if service.endpoints.contains(where: { $0.http?.readsHost == true }) {
            problems.append("files or variables of the node in settings of the proxy")
        }
        problems += service.mounts.filter { !isAllowed($0) }.map { mount in
            mount.type == "bind"
                ? "the mount of \(mount.source) (see --allowed-mount)" : "a mount of type \(mount.type)"
        }
        return problems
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

extension ApplicationApp {
    /// The same without environments, passwords, headers and directives.
    var withoutSecrets: ApplicationApp {
        var app = self
        for index in app.services.indices { app.services[index].removeSecrets() }
        for index in app.definition.services.indices { app.definition.services[index].removeSecrets() }
        return app
    }

    /// The same without the reasons of failures, which quote what its programs and their checks printed.
    var withoutOutput: ApplicationApp {
        var app = self
        app.rollbackReason = ""
        if app.hasRollout { app.rollout.reason = "" }
        for index in app.services.indices where app.services[index].hasStatus {
            (app.services[index].status.reason, app.services[index].status.healthReason) = ("", "")
        }
        return app
    }
}

extension RuntimeService {
    fileprivate mutating func removeSecrets() {
        process.env = []
        if hasHealthCheck { healthCheck.headers = [:] }
        for index in endpoints.indices where endpoints[index].hasEndpointConfig {
            var server = (try? RadiantServer(serializedBytes: endpoints[index].endpointConfig.value)) ?? RadiantServer()
            (server.basicAuth, server.headers, server.proxyUpstreamHeaders, server.caddy) = ([:], [:], [:], [])
            endpoints[index].endpointConfig.value = Data((try? server.serializedBytes() as [UInt8]) ?? [])
        }
    }
}

extension RuntimeContainer {
    /// The same without its OCI specification and its service, which have the environment, and without the hash of that.
    var withoutSecrets: RuntimeContainer {
        var container = self
        container.labels[SpecificationHash.label] = nil
        container.clearSpec()
        container.extensions = [:]
        return container
    }
}
