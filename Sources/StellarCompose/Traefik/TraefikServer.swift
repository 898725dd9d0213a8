import StellarCore

/// The static configuration of the project's own Traefik, or the conventional one if the project has none.
struct TraefikServer {
    private static let conventionalPorts = [
        "web": "80", "http": "80", "insecure": "80", "websecure": "443", "web-secure": "443", "web-secured": "443",
        "https": "443", "secure": "443",
    ]

    let services: [ComposeValue]
    /// The flags and `TRAEFIK_` variables in lower case, by a name such as `entrypoints.web.address`.
    private var options: [String: String] = [:]
    /// The configuration file, in lower case and without comments or spaces. It is searched, not parsed.
    private var file = ""
    /// Whether Traefik has a configuration file that is not in ``file``.
    private var hasUnreadFile = false

    static func isTraefik(_ service: ComposeValue) -> Bool {
        ImageReference(service["image"]?.text ?? "")?.path.pathParts.last == "traefik"
            || service["command"]?.items.contains { $0.text.lowercased().hasPrefix("--entrypoints.") } == true
    }

    init(among candidates: [ComposeValue], directory: String, files: any ProjectFiles) {
        services = candidates.filter(Self.isTraefik)
        for service in services {
            for variable in service["environment"]?.entries ?? [] where variable.key.hasPrefix("TRAEFIK_") {
                let name = variable.key.trimmingPrefix("TRAEFIK_").lowercased().replacing("_", with: ".")
                options[name] = variable.text.lowercased()
            }
            let words = [service["entrypoint"], service["command"]].flatMap { $0?.items ?? [] }.map(\.text)
            for flag in (" " + words.joined(separator: " ")).lowercased().split(separator: " --") {
                let name = flag.prefix { $0 != "=" && $0 != " " }
                options[String(name)] = String(flag.dropFirst(name.count + 1))
            }
        }
        let names = ["traefik.yml", "traefik.yaml", "traefik.toml"]
        let paths = services.flatMap { $0["volumes"]?.items ?? [] }.flatMap { mount -> [String] in
            guard let source = mount["source"]?.text, source.hasPrefix(".") else { return [] }
            let path = LexicalPath.absolute(source, in: directory)
            return names.contains(mount["target"]?.text.pathParts.last ?? "") ? [path] : names.map { "\(path)/\($0)" }
        }
        guard let path = paths.first(where: { files.kind(of: $0) == .file }),
            let bytes = try? TextFile(files.read(path, limit: AppFile.maximumSize)).validated()
        else {
            let targets = services.flatMap { ($0["volumes"]?.items ?? []) + ($0["configs"]?.items ?? []) }
                .map { ($0["target"] ?? $0["source"])?.text.pathParts.last ?? "" }
            // Traefik takes its entry points from a file, from flags or from variables, but never from several.
            hasUnreadFile =
                options["configfile"] != nil || targets.contains(where: names.contains)
                || (targets.contains { $0 != "docker.sock" } || services.contains { $0["build"] != nil })
                    && !options.keys.contains { $0.hasPrefix("entrypoints.") || $0.hasPrefix("providers.") }
            return
        }
        hasUnreadFile = options["configfile"].map { !names.contains($0.pathParts.last ?? "") } ?? false
        file = String(decoding: bytes, as: UTF8.self).lowercased().split(whereSeparator: \.isNewline)
            .map { $0.prefix { $0 != "#" }.filter { !$0.isWhitespace } }.joined(separator: "\n")
    }

    /// Whether Traefik discovers containers through Docker's API.
    var usesDocker: Bool {
        options.keys.contains { $0.hasPrefix("providers.docker") || $0.hasPrefix("providers.swarm") }
            || services.flatMap { $0["volumes"]?.items ?? [] }.contains {
                $0["source"]?.text.hasSuffix("docker.sock") == true
            }
    }

    /// Whether a service without `traefik.enable` is routed. It is not if Traefik's setting is unknown.
    var exposesByDefault: Bool {
        !services.isEmpty && !hasUnreadFile
            && options.allSatisfy { !$0.key.hasSuffix(".exposedbydefault") || ["", "true"].contains($0.value) }
            && (!file.contains("exposedbydefault")
                || [":", "="].contains { file.contains("exposedbydefault\($0)true") })
    }

    /// Whether the configuration may protect routers in a way that ``middlewares(of:)`` does not show.
    var hasOtherProtection: Bool {
        hasUnreadFile || file.contains("middlewares") || file.contains("clientauth")
            || options.keys.contains { $0.hasSuffix(".tls.options") }
    }

    /// The entry points of a router that names none.
    var defaultEntryPoints: [String] {
        let names = options.keys.map { $0.split(separator: ".") }.filter { $0.count > 2 && $0[0] == "entrypoints" }
        let all = Set(names.map { String($0[1]) }).sorted()
        return all.filter { ["", "true"].contains(options["entrypoints.\($0).asdefault"]) }.nonEmpty ?? all
    }

    func middlewares(of entryPoint: String) -> [String] {
        options.filter { $0.key.hasPrefix("entrypoints.\(entryPoint).http.middlewares") }.values.sorted()
            .flatMap(\.traefikList)
    }

    /// The host port of an entry point; nil unless it is 80 or 443 on all addresses, like the ports of Stellar's proxy.
    func publicPort(of entryPoint: String) -> String? {
        let address = options["entrypoints.\(entryPoint).address"].map {
            String($0.trimmingPrefix("0.0.0.0").trimmingPrefix(":").prefix { $0 != "/" })
        }
        guard let port = address ?? Self.conventionalPorts[entryPoint] else { return nil }
        let isDirect = services.allSatisfy { $0["network_mode"]?.text == "host" }
        let published = services.flatMap { $0["ports"]?.items ?? [] }
            .filter { $0["target"]?.text == port && ["", "0.0.0.0", "::"].contains($0["host_ip"]?.text ?? "") }
            .compactMap { $0["published"]?.text }
        return (isDirect ? [port] : published).first { $0 == "80" || $0 == "443" }
    }
}
