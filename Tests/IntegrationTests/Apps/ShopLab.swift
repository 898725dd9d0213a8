import FoundationEssentials
import StellarTestKit
import Testing

/// Three nodes that run `Examples/shop`, with a client on each that lists and creates orders through its node's proxy.
///
/// The checks use the clients' responses and the database's rows, not the daemons' status.
final class ShopLab {
    typealias Node = StellarCluster.Node

    static let url = "https://shop.test"

    let cluster: StellarCluster
    /// The app file of the last successful deploy.
    private(set) var file: ShopFile
    /// The replica that runs PostgreSQL.
    var database = "shop.db.0"
    private let images: ShopImages
    private var clients: [BackgroundProcess] = []
    private var deploys = 0

    private init(cluster: StellarCluster) async throws {
        self.cluster = cluster
        images = try await ShopImages()
        let text = try ShopImages.read("\(ShopImages.example)/shop.yaml")
        // The lab's registry is the nodes' mirror of docker.io.
        file = ShopFile(
            text: text.replacing("registry.example.com/", with: "").replacing(".example.com", with: ".test")
        )
    }

    /// Runs `body` with a cluster whose registry has the example's images. The app is not deployed yet.
    static func with(_ body: (ShopLab) async throws -> Void) async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let lab = try await ShopLab(cluster: cluster)
            defer { for client in lab.clients { client.kill() } }
            _ = try await cluster.push("library/postgres", tag: "17", PostgresImage.builder())
            _ = try await cluster.push("shop/web", tag: "1", lab.images.web(from: ShopImages.sources(in: "web")))
            _ = try await cluster.push("shop/app", tag: "1", lab.images.app(from: ShopImages.sources(in: "app")))
            try await cluster.form()
            try await cluster.haveRoutes()
            try await body(lab)
        }
    }

    // MARK: Deploys

    /// Pushes an nginx image that sends its version in a header. Returns the image's name.
    func pushWeb(version: String, listen: String = "8080", startDelay: Int = 0) async throws -> String {
        var sources = try await ShopImages.sources(in: "web")
        let directives = "listen \(listen); add_header Web-Version \(version);"
        sources["nginx.conf"] = sources["nginx.conf"]?.replacing("listen 8080;", with: directives)
        var builder = try await images.web(from: sources)
        builder.entrypoint = ["sh", "-c", #"sleep \#(startDelay); exec "$@""#, "-"]
        _ = try await cluster.push("shop/web", tag: version, builder)
        return "shop/web:\(version)"
    }

    /// Pushes a Python image whose API sends its version in a header. Returns the image's name.
    ///
    /// - Parameter additions: text to append to source files, which are created if necessary.
    func pushApp(version: String, additions: ShopImages.Sources = [:]) async throws -> String {
        var sources = try await ShopImages.sources(in: "app")
        sources["api.py", default: ""] += """
            @app.after_request
            def add_version(response):
                response.headers["Api-Version"] = "\(version)"
                return response

            """
        sources.merge(additions, uniquingKeysWith: +)
        _ = try await cluster.push("shop/app", tag: version, images.app(from: sources))
        return "shop/app:\(version)"
    }

    /// Deploys a changed copy of ``file``, on a different node each time.
    ///
    /// - Returns: everything that `sctl` printed.
    @discardableResult
    func deploy(expecting status: Int32 = 0, _ change: (inout ShopFile) throws -> Void) async throws -> String {
        var changed = file
        try change(&changed)
        let node = cluster.nodes[deploys % cluster.nodes.count]
        deploys += 1
        let result = try await node.run("deploy", "-f", node.file("shop.yaml", changed.text))
        let printed = result.errors + result.output
        print("sctl deploy on \(node.name) exited with \(result.status):\n\(printed)")
        try #require(result.status == status)
        if status == 0 { file = changed }
        return printed
    }

    // MARK: Clients

    /// Prints a line for each request: the method, the status, both versions, and the id of a new order or an error.
    private static let client = """
        import http.client, itertools, json, signal, socket, ssl, sys, time
        context = ssl._create_unverified_context()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        while signal.SIGTERM not in signal.sigpending():
            for port, (method, body) in itertools.product(sys.argv[2:], [("GET", None), ("POST", "item=teapot")]):
                connection = http.client.HTTPConnection("shop.test")
                try:
                    connection.sock = socket.create_connection(("127.0.0.1", port), timeout=60)
                    if port == "443":
                        connection.sock = context.wrap_socket(connection.sock, server_hostname="shop.test")
                    connection.request(method, "/api/orders", body, {"Content-Type": "application/x-www-form-urlencoded"})
                    response = connection.getresponse()
                    content = response.read()
                    versions = [response.getheader(name, "1") for name in ("Web-Version", "Api-Version")]
                    detail = json.loads(content)["id"] if response.status == 201 else time.strftime("%T")
                    print(method, response.status, *versions, detail, flush=True)
                except Exception as error:
                    print(method, 0, "-", "-", time.strftime("%T"), port, repr(error), flush=True)
                connection.close()
                time.sleep(float(sys.argv[1]))
        """

    struct Response {
        var node: String
        var method: Substring
        var status: Substring
        var web: Substring
        var api: Substring
        var detail: Substring

        var succeeded: Bool { status == (method == "POST" ? "201" : "200") }
    }

    /// - Parameter ports: the node's ports that each client uses in turn: 443 for the proxy, or a published port.
    func startClients(ports: [Int] = [443]) throws {
        clients = try cluster.nodes.map { node in
            let command =
                ["/usr/bin/python3", "-c", Self.client, Soak.either("0.2", long: "0.02")] + ports.map(String.init)
            let log = "\(node.directory)/responses"
            return try BackgroundProcess(node.wrapper[0], node.wrapper.dropFirst() + command, log: log)
        }
    }

    /// Lets the clients finish their requests, and returns all responses.
    func stopClients() async throws -> [Response] {
        for client in clients { _ = await client.stop(grace: .seconds(150)) }
        clients = []
        return try responses()
    }

    private func responses(on node: Node) throws -> [Response] {
        let text = try ShopImages.read("\(node.directory)/responses")
        // The last line may be incomplete.
        return try text.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map { line in
            let words = line.split(separator: " ", maxSplits: 4)
            try #require(words.count == 5, "\(line)")
            return Response(
                node: node.name,
                method: words[0],
                status: words[1],
                web: words[2],
                api: words[3],
                detail: words[4]
            )
        }
    }

    /// All responses so far.
    func responses() throws -> [Response] { try cluster.nodes.flatMap(responses(on:)) }

    /// Checks that every node answers its next requests with these versions, and that no request has failed so far.
    func expectServing(web: String, api: String, _ when: Comment) async throws {
        // Skip the request that each client may have started already.
        let skipped = try cluster.nodes.map { try responses(on: $0).count + 1 }
        for (node, count) in zip(cluster.nodes, skipped) {
            let next = try await eventually("\(node.name) answers requests", every: .milliseconds(100)) {
                let next = try responses(on: node).dropFirst(count)
                return next.count >= 4 ? next : nil
            }
            #expect(Set(next.map { "web \($0.web), api \($0.api)" }) == ["web \(web), api \(api)"], when)
        }
        let failed = try responses().filter { !$0.succeeded }
        try #require(failed.isEmpty, when)
    }

    // MARK: Rows

    /// The node that runs the database.
    func databaseNode() async throws -> Node {
        try await eventually("the database runs") {
            for node in cluster.nodes where (try? await node.running().contains(database)) == true { return node }
            return nil
        }
    }

    /// Runs a statement in the database, and returns a line for each row.
    func query(_ statement: String) async throws -> [String] {
        let namespace = "--net=\(try await databaseNode().stateDirectory)/ns/\(database)/net"
        let psql = ["\(PostgresImage.binaries)/psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres", "-c", statement]
        return try await ChildProcess.check("nsenter", [namespace] + psql).split(separator: "\n").map(String.init)
    }
}

/// The text of `shop.yaml`, which the tests edit as a user would.
struct ShopFile {
    var text: String

    /// Sets a field of a service that takes a single line, and adds the service if it is missing.
    mutating func set(_ field: String, of service: String, to value: String) {
        var lines = text.split(separator: "\n").map(String.init)
        let heading = "  - name: \(service)"
        if !lines.contains(heading) { lines.append(heading) }
        let start = lines.prefix { $0 != heading }.count + 1
        let fields = lines[start...].prefix { $0.hasPrefix("    ") }
        if let index = fields.firstIndex(where: { $0.hasPrefix("    \(field):") }) { lines.remove(at: index) }
        lines.insert("    \(field): \(value)", at: start)
        text = lines.joined(separator: "\n") + "\n"
    }
}
