/// The values of networks and endpoints that have no field table.
extension AppSchema {
    static let network = JSONSchema.anyOf(.boolean, .words(["host"]), .string(matching: "^service:")).described(
        """
        With `false`, the containers have only a loopback interface, and cannot have endpoints or ports.

        With `service:NAME`, they use the interfaces, address, host name and DNS settings of that service, and run \
        on its node. That service can have only one replica, and an update stops it first. Put ports and endpoints \
        on that service. When its container is replaced, these containers are replaced too.

        With `host`, they use their node's interfaces and ports. This needs the `admin` role, and has these effects:

        - A node runs at most one replica, and an update stops the old replica first.
        - DNS names, health checks and endpoints work if the process listens on 0.0.0.0 and the host's firewall allows \
        the port.
        - Its connections come from the node, so it can reach the containers on every network.
        - The service cannot have published `ports`, `networks`, `userns: auto` or `net.*` sysctls.
        - Stellar's nameserver uses port 53 on the bridge's address, so a DNS server must listen on specific other \
        addresses.
        """
    )

    static let shortEndpoint = JSONSchema.string(matching: "^[^:/]+(/[^:]*)?:[0-9]+/https?$").described(
        """
        The short form is `HOST[/PATH]:PORT/https` or `HOST[/PATH]:PORT/http`, such as `shop.example.com:8080/https`. \
        The port is the one in the container. It creates an endpoint whose `service` and `protocol` are `http`, and \
        `https` also sets `tls: true`.
        """
    )

    static let certificate = JSONSchema.object(
        required: ["certificate", "key"],
        [
            ("certificate", absolutePath, "The path of the PEM certificate chain, on every node."),
            ("key", absolutePath, "The path of its private key, on every node."),
        ]
    )
}
