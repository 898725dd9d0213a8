/// Networking, endpoints and published ports.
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

    static let serviceNetwork = JSONSchema.object(
        required: ["name"],
        [
            ("name", .string, "The network's name: letters, digits, `_`, `-` and `.`."),
            (
                "external", .boolean,
                "If true, the name is cluster-wide. Use `APP_NAME` for the network `NAME` of another app."
            ),
            (
                "internal", .boolean,
                """
                If true, the network has no route to the outside. A service with only internal \
                networks can reach nothing but their members.
                """
            ),
            ("aliases", .strings, "Additional DNS names of the service on this network."),
        ]
    )
    .described("The short form is the name of one of the app's own networks. Networks do not need to be created.")

    static let shortEndpoint = JSONSchema.string(matching: "^[^:/]+(/[^:]*)?:[0-9]+/https?$").described(
        """
        The short form is `HOST[/PATH]:PORT/https` or `HOST[/PATH]:PORT/http`, such as `shop.example.com:8080/https`. \
        The port is the one in the container. It creates an endpoint whose `service` and `protocol` are `http`, and \
        `https` also sets `tls: true`.
        """
    )

    static let endpoint = JSONSchema.object(
        required: ["service", "port"],
        [
            (
                "service", name,
                "The first label of the SRV name: a DNS label of up to \(Name.maximumLength - 1) characters."
            ),
            (
                "protocol", .anyOf(.words(of: Endpoint.Kind.self), .integer(1...3)),
                """
                The protocol. The numbers are those of the API: 1 is `tcp`, 2 is `udp` and 3 is `http`. Files of \
                the original Stellar numbered them from 0. Default: `http` if `host` is set, otherwise `tcp`.
                """
            ),
            (
                "host", .string,
                """
                The host name that the proxy serves. Required for `http`. It can start with `*.` and contain \
                non-ASCII letters. A host name belongs to one app.
                """
            ),
            ("port", portNumber, "The port in the container."),
            ("config", http, "The proxy's settings, for `http` endpoints."),
        ]
    )
    .described(
        """
        Each endpoint is announced as the SRV record `_NAME._PROTOCOL.APP.SERVICE.stellar`, in which `NAME` is its \
        `service` field.
        """
    )

    static let http = JSONSchema.object([
        (
            "path", .string,
            """
            The path prefix to serve, such as `/api`. Other endpoints can serve the rest of the host. Default: all \
            paths.
            """
        ),
        ("strip_path", .boolean, "If true, `path` is removed from requests before they reach a replica."),
        (
            "tls", .anyOf(.boolean, .words(["internal"]), certificate),
            """
            If true, the proxy obtains a certificate, serves HTTPS and redirects HTTP. `internal` uses the \
            cluster's own CA, and an object names your own certificate files. Default: `false`.
            """
        ),
        (
            "policy", .words(of: Endpoint.HTTP.Policy.self),
            """
            The load balancing policy. `least_conn` picks the replica with the fewest requests. `ip_hash` and \
            `uri_hash` pick the same replica for each client or path. `cookie` keeps each browser on one \
            replica (sticky sessions). Those three and `round_robin` work only with up to 24 replicas. \
            Default: `random`.
            """
        ),
        (
            "upstream", .words(of: Endpoint.HTTP.Upstream.self),
            "The protocol that the replicas speak. `h2c` is HTTP/2 without TLS, as used by gRPC. Default: `http`."
        ),
        ("insecure_skip_verify", .boolean, "If true, the certificates of `https` replicas are not verified."),
        (
            "timeouts", .duration,
            """
            How long to wait for a replica's response headers before responding with 504, \
            \(text(AppDecoder.proxyTimeouts)). Default: no timeout.
            """
        ),
        (
            "proxy_try_duration", .duration,
            """
            How long to keep trying to connect to a replica for one request, up to \
            \(text(AppDecoder.proxyTimeouts.upperBound)). Default: `5s`.
            """
        ),
        (
            "proxy_fail_timeout", .duration,
            """
            How long to avoid a replica after it fails, up to \(text(AppDecoder.proxyTimeouts.upperBound)). Caddy \
            2.6 remembers failures only while requests to the host overlap, so prefer a `health_check`.
            """
        ),
        (
            "limits", .string,
            "The maximum size of a request body, such as `10MB`. Larger requests get 413. Default: no limit."
        ),
        ("proxy_upstream_headers", .stringMap, "Headers to set in requests to replicas."),
        ("headers", .stringMap, "Headers to set in responses."),
        (
            "allow", .list(of: .string),
            "The client addresses and networks to serve, such as `203.0.113.0/24`. Others get status 403. "
                + "Default: private networks for a private name such as `admin.internal`, and otherwise everyone."
        ),
        (
            "basic_auth", .stringMap,
            "Requires HTTP basic authentication. Maps each user name to a bcrypt hash from `caddy hash-password`."
        ),
        ("forward_auth", forwardAuth, "A login gate: a service that must approve each request."),
        (
            "redirect", .string,
            "Redirects all requests to another site, such as `https://example.com`, with status 308. "
                + "The path and query are kept."
        ),
        (
            "maintenance_page", .string,
            "The HTML to send with status 503 while the service is stopped or has no ready replica, "
                + "up to \(AppDecoder.maximumPageBytes >> 10) KiB. Default: a built-in page."
        ),
        ("compress", .boolean, "If true, responses other than event streams are compressed with zstd or gzip."),
        (
            "caddy", .strings,
            "Caddyfile directives that run before a request reaches a replica, such as `redir /old /new`."
        ),
    ])
    .described(
        """
        Endpoints with the same host and path must have the same settings. `caddy`, certificate files, and headers \
        with other than [the safe placeholders](Proxy.md#placeholders) need the `admin` role.
        """
    )

    static let forwardAuth = JSONSchema.object(
        required: ["service", "port", "path"],
        [
            ("service", name, "The service that checks logins. It must be in the same app."),
            ("port", portNumber, "The port on which that service accepts plain HTTP."),
            ("path", .string, "The path to request, such as `/verify`. It can have a query."),
            (
                "copy_headers", .strings,
                "Up to \(AppDecoder.maximumCopiedHeaders) headers, such as `Remote-User`, to copy from the "
                    + "service's response to the approved request. The visitor's own values are removed."
            ),
        ]
    )

    static let certificate = JSONSchema.object(
        required: ["certificate", "key"],
        [
            ("certificate", absolutePath, "The path of the PEM certificate chain, on every node."),
            ("key", absolutePath, "The path of its private key, on every node."),
        ]
    )

    static let port = JSONSchema.object(
        required: ["port"],
        [
            ("port", .string, "The port mapping, in the short form."),
            (
                "mode", .words(of: PublishedPort.Mode.self),
                """
                With `mesh`, every node opens the port and forwards to all replicas. With `host`, each node that \
                runs a replica forwards to its own replicas. Default: `host` if \
                the service is global or sets `node`. Otherwise the port works as with `mesh`, but only on the \
                nodes where the service may run.
                """
            ),
        ]
    )
    .described(
        """
        The short form is `[ADDRESS:]NODE-PORTS:CONTAINER-PORTS[/PROTOCOL]`:

        - `8080:80` forwards port 8080 on the nodes to port 80 of the replicas.
        - `127.0.0.1:5432:5432` listens on one IP address, `10.0.0.0/8:80:80` on the addresses in a subnet, and \
        `eth1:80:80` on one network interface. `0.0.0.0:80:80` listens on IPv4 only.
        - `53:53/udp` uses UDP instead of TCP.
        - `9000-9100:9000-9100` publishes a range. If the container's port numbers differ, the range can have up to \
        \(PublishedPort.maximumMoved) ports.
        - `3000`, `53/udp` and `7000-7005` publish nothing. They create an endpoint for each port, named like \
        `tcp-3000` or `udp-53`.

        On each node, a port belongs to one service. You can publish TCP ports 80 and 443 only while no app has an HTTP \
        endpoint, because the proxy then needs them on every node. A deploy that would cause this conflict is refused.
        """
    )
}
