import ArgumentParser
import StellarAPI

/// The options that limit a login to some apps.
struct LoginLimits: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Limit the login to apps that match this pattern. Can be repeated. (default: all apps)",
            valueName: "pattern"
        )
    )
    var apps: [String] = []
    @Option(
        help: ArgumentHelp(
            "Host names that those apps may add, and their DNS names on shared networks. Can be repeated. "
                + "(default: unused host names, but no wildcards)",
            valueName: "pattern"
        )
    )
    var hosts: [String] = []
    @Option(
        help: ArgumentHelp(
            "Networks that those apps may join besides their own. Can be repeated.",
            valueName: "pattern"
        )
    )
    var networks: [String] = []
    @Option(
        help: ArgumentHelp(
            "Ports that those apps may publish, such as 8080 or 9100-9199. Can be repeated.",
            valueName: "range"
        )
    )
    var ports: [String] = []

    func validate() throws {
        guard apps.isEmpty, !(hosts + networks + ports).isEmpty else { return }
        throw ValidationError("--hosts, --networks and --ports need --apps")
    }

    func request(name: String, role: ClusterAccessGrant.Role) -> AccessGrantRequest {
        var request = AccessGrantRequest()
        request.name = name
        request.role = role.rawValue
        request.apps = apps
        request.hosts = hosts
        request.networks = networks
        request.ports = ports
        return request
    }
}
