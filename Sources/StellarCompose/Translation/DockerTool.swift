import StellarCore

/// A well-known image that works through Docker's API, and what replaces it on Stellar.
struct DockerTool {
    let advice: String
    /// Whether the rest of the project still does its job without the service.
    let canBeLeftOut: Bool

    static let traefik = DockerTool(advice: TraefikTranslator.adviceToLeaveOut, canBeLeftOut: true)

    /// A name matches any part of an image's path.
    private static let known: [(names: [String], replacement: String, canBeLeftOut: Bool)] = [
        (
            ["watchtower", "diun", "wud", "whats-up-docker", "ouroboros"],
            "update images with \(Remedy("deploy", "--pull"))", true
        ),
        (["portainer", "dockge", "yacht"], "use \(Remedy("dashboard"))", true),
        (["dozzle"], "use \(Remedy("logs")) or \(Remedy("dashboard"))", true),
        (["autoheal", "deunhealth"], "let Stellar restart unhealthy replicas, which it does by default", true),
        (["cadvisor"], "use \(Remedy("top")), or scrape the nodes' metrics (\(Remedy("metrics", "--help")))", true),
        (["docker-gc", "docker-gc-cron"], "use \(Remedy("images", "prune"))", true),
        (["acme-companion", "letsencrypt-nginx-proxy-companion"], "use x-ports, which gets certificates", false),
        (["nginx-proxy", "docker-gen", "caddy-docker-proxy"], "give each site x-ports: [HOST:PORT/https]", false),
        (["ofelia", "chadburn", "swarm-cronjob"], "move its schedules to x-jobs", false),
        (["docker-volume-backup"], "use \(Remedy("backups"))", false),
        (["logspout", "promtail", "vector"], "use \(Remedy("logs")), or see Examples/logs/README.md", true),
        (["alloy"], "see Examples/logs/README.md, or remove the mount and its Docker components", false),
        (["docker-socket-proxy", "socket-proxy"], "turn off the Docker features of the services that use it", true),
        (["all-in-one"], "deploy the services that it would start from their own compose file", false),
    ]
}

extension DockerTool {
    /// Returns nil unless the service has a well-known image, and mounts Docker's socket or data.
    init?(_ service: ComposeValue) {
        let sources = (service["volumes"]?.items ?? []).compactMap { $0["source"]?.text }
        let parts = ImageReference(service["image"]?.text ?? "")?.path.pathParts ?? []
        guard let tool = Self.known.first(where: { $0.names.contains(where: parts.contains) }),
            sources.contains(where: { $0.hasSuffix("/docker.sock") || $0 == "/var/lib/docker" })
        else { return nil }
        advice = "needs Docker's API, and nodes have no Docker socket; leave the service out, and \(tool.replacement)"
        canBeLeftOut = tool.canBeLeftOut
    }
}

extension ProjectTranslator {
    /// Puts a service in a profile, and removes the references to it. Returns nothing if that would not work.
    func editsToLeaveOut(_ service: ComposeValue) -> [OverrideEdit] {
        guard services.contains(where: { DockerTool($0) == nil && !TraefikServer.isTraefik($0) }),
            declaredServices.first(where: { $0.key == service.key })?["profiles"] == nil,
            !services.contains(where: { $0["network_mode"]?.text == "service:\(service.key)" })
        else { return [] }
        let dependencies = services.compactMap { $0["depends_on"]?[service.key] }
        let links = services.flatMap { $0["links"]?.items ?? [] }.filter {
            ($0.text + ":").hasPrefix(service.key + ":")
        }
        let profile = TraefikServer.isTraefik(service) ? "traefik" : "docker-only"
        return service.adding(profile, to: "profiles") + (dependencies + links).flatMap(\.removal)
    }
}
