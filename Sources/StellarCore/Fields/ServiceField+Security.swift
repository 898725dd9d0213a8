// The rules of the field table for values that are only partly privileged, and the forms of an app that are shown.

// MARK: Privileges

extension Mount {
    func privileges(allowedMounts: [String]) -> [String] {
        let found = Self.privileges(ofDestination: destination)
        if isAllowed(by: allowedMounts) { return found }
        return found + [
            type == "bind"
                ? "the mount of \(source) (to allow it, add it to the nodes' AllowedMounts setting)"
                : "a mount of type \(type)"
        ]
    }

    /// runc trusts the files in /dev, /proc and /sys while it still runs as the node's root.
    static func privileges(ofDestination path: String) -> [String] {
        path.isKernelPath && path.pathParts != ["dev", "shm"] ? ["a mount at \(path)"] : []
    }

    /// Subdirectories of allowed directories are not allowed: another app could replace one with a symlink.
    private func isAllowed(by allowedMounts: [String]) -> Bool {
        switch type {
        case "tmpfs", "mqueue": return Self.operations.isDisjoint(with: options)
        case "bind":
            let parts = source.pathParts
            // The time zone is not private, and only root can change it.
            if Self.timeZonePaths.contains(source), options.contains("ro"),
                Set(options).isDisjoint(with: ["rw", "rrw"])
            {
                return true
            }
            return allowedMounts.contains { $0.pathParts.elementsEqual(parts) { $0.utf8.elementsEqual($1.utf8) } }
        default: return contentImage != nil
        }
    }
}

extension Endpoint {
    static func privileges(of endpoints: [Endpoint]) -> [String] {
        let settings = endpoints.compactMap(\.http)
        var found: [String] = []
        // Directives can read the keys of all certificates, and reach any address from the node.
        if settings.contains(where: { !$0.directives.isEmpty }) { found.append("custom Caddy directives") }
        if settings.contains(where: { if case .files = $0.certificate { true } else { false } }) {
            found.append("a certificate from the node's files")
        }
        return found + Set(settings.flatMap(\.placeholderPrivileges)).sorted()
    }
}

extension Endpoint.HTTP {
    /// Caddy's placeholders that stand for a small part of the request. Others can read the node's files and variables, or
    /// hold a whole body in memory, and each release of Caddy may add more.
    private static let plainPlaceholders =
        [
            "host", "hostport", "port", "method", "scheme", "proto", "uuid", "uri", "uri.path", "uri.query", "orig_uri",
            "orig_uri.path", "orig_uri.query", "remote", "remote.host", "remote.port", "tls.version", "tls.server_name",
        ].map { "http.request.\($0)" } + [
            "http.vars.client_ip", "http.auth.user.id", "time.now.http", "time.now.unix", "time.now.unix_ms",
        ]
    private static let plainPlaceholderPrefixes = ["header.", "cookie.", "uri.query."].map { "http.request.\($0)" }
    /// A visitor can make each of them about 32 KiB long.
    private static let maximumPlaceholders = 16

    fileprivate var placeholderPrivileges: [String] {
        // Works on bytes, because a combining mark hides a brace in a `Character`.
        let names = [headers, proxyUpstreamHeaders].joined().flatMap { [$0.key, $0.value] }.flatMap { text in
            text.utf8.split(separator: UInt8(ascii: "{"), omittingEmptySubsequences: false).dropFirst()
                .map { $0.prefix { $0 != UInt8(ascii: "}") } }
                // A header can also contain JSON.
                .filter { $0.first.map { !"\" ".utf8.contains($0) } ?? false }
        }
        let others = names.filter { name in
            !Self.plainPlaceholders.contains { name.elementsEqual($0.utf8) }
                && !Self.plainPlaceholderPrefixes.contains { name.starts(with: $0.utf8) }
        }
        // The header is secret, so only the kind of placeholder is named.
        return (others.isEmpty ? [] : ["a header with a placeholder that is not on the list of safe ones"])
            + (names.count > Self.maximumPlaceholders
                ? ["more than \(Self.maximumPlaceholders) placeholders in headers"] : [])
    }
}

extension Service {
    /// With these sysctls, a container can use a neighbour's address (ip-sysctl.rst of Linux).
    static func privileges(ofSysctls sysctls: [String: String]) -> [String] {
        let spoofing = ["proxy_arp", "proxy_ndp", "nonlocal_bind"]
        return sysctls.keys.filter { name in spoofing.contains { name.contains($0) } }.sorted().map {
            "the sysctl \($0)"
        }
    }
}

extension Resources {
    /// Half of the kernel's default `pid_max`. With more, one container could keep the node from starting any process.
    private static let unprivilegedPids: UInt64 = 16_384

    var privileges: [String] {
        var found: [String] = []
        if (outOfMemoryScore ?? 0) < 0 { found.append("an oom_score_adj below 0") }
        if (pids ?? 0) > Self.unprivilegedPids { found.append("a pids limit above \(Self.unprivilegedPids)") }
        return found
    }
}

extension ProcessLimit {
    /// These let a process run ahead of the daemon. A `nice` limit of 20 allows the normal priority (getrlimit(2)).
    var privileges: [String] {
        guard let maximum: UInt64 = ["rtprio": 0, "nice": 20][name], hard > maximum else { return [] }
        return ["the ulimit \(name) above \(maximum)"]
    }
}

// MARK: Free text

extension Service {
    /// The service as the view role sees it. A compose file can put any variable, such as a password, into free text.
    package var withoutFreeText: Service { removing(.freeText) }

    /// ``withoutFreeText``, with the names of the variables. This is what `sctl apps inspect` shows unless it is asked for more.
    package var withoutValues: Service {
        var service: Service = withoutFreeText
        service.process.env = process.env.map { variable in
            let name: [UInt8] = Array(variable.utf8.prefix { $0 != UInt8(ascii: "=") })
            // An empty value, or one that only refers to secrets, reveals nothing.
            let rest: Int = Secret.expand(variable) { _ in [] }.count - name.count
            return rest <= 1 ? variable : "\(String(decoding: name, as: UTF8.self))=\(Self.hiddenText)"
        }
        return service
    }

    package static let hiddenText: String = "(hidden)"
}

extension App {
    /// See ``Service/withoutFreeText``.
    package var withoutFreeText: App {
        var app = self
        app.labels = labels.withoutValues
        app.services = services.map(\.withoutFreeText)
        return app
    }

    /// See ``Service/withoutValues``.
    package var withoutValues: App {
        var app: App = self
        app.labels = labels.withoutUsersValues
        app.services = services.map(\.withoutValues)
        return app
    }
}

extension Labels {
    package var withoutValues: Labels { Labels(dictionary.mapValues { _ in Service.hiddenText }) }

    /// The labels with only those values that Stellar has set.
    package var withoutUsersValues: Labels {
        var labels: Labels = withoutValues
        for (key, value) in dictionary where key.hasPrefix("stellar.") || key.hasPrefix("containerd.io/") {
            labels[key] = value
        }
        return labels
    }
}
