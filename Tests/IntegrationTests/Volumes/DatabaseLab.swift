import FoundationEssentials
import StellarTestKit
import Testing

/// Three hosts that run PostgreSQL as `shop.db`, and clients that record every row that it acknowledges.
///
/// Each host has a client that writes to any database container on that host, also during a partition. So a database that runs
/// twice, or starts on older data, acknowledges rows that ``verify(_:on:)`` then misses. The checks ask containerd and
/// PostgreSQL, not the daemons.
final class DatabaseLab {
    typealias Node = StellarCluster.Node

    /// The app file's field for the volume `shop.data`.
    static let volume = #""volumes": ["data:\#(PostgresImage.dataDirectory)"]"#
    private static let psql = ["\(PostgresImage.binaries)/psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres"]

    let cluster: StellarCluster
    let image: String
    /// The rows that a `promote` gave up, after it warned of that.
    var abandoned: Set<Substring> = []

    private init(cluster: StellarCluster, image: String) {
        self.cluster = cluster
        self.image = image
    }

    /// Runs `body` with hosts whose daemons are not started yet.
    ///
    /// - Parameter declaresVolume: whether the image has a `VOLUME` instruction.
    static func with(declaresVolume: Bool = true, _ body: (DatabaseLab) async throws -> Void) async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            var builder = try await PostgresImage.builder()
            if !declaresVolume { builder.volumes = [] }
            let lab = DatabaseLab(cluster: cluster, image: try await cluster.push("postgres", builder))
            let clients = try cluster.nodes.map { node in
                let script = #"""
                    while sleep 0.3; do
                        for net in \#(node.stateDirectory)/ns/shop.db*/net; do
                            [ -e "$net" ] && nsenter --net="$net" \#(psql.joined(separator: " ")) 2> /dev/null \
                                <<< 'INSERT INTO acks DEFAULT VALUES RETURNING id \watch 0.05'
                        done
                    done
                    """#
                return try BackgroundProcess("bash", ["-c", script], log: "\(node.directory)/acknowledged")
            }
            defer { for client in clients { client.kill() } }
            try await body(lab)
        }
    }

    // MARK: The app

    /// Writes an app file and returns its path.
    ///
    /// - Parameters:
    ///   - fields: more fields of the database service.
    ///   - service: the name of that service, which must start with `db`.
    ///   - command: a shell command that replaces the image's command.
    ///   - other: another service.
    func file(
        _ fields: String...,
        service: String = "db",
        command: String? = nil,
        order: String? = nil,
        other: String? = nil
    ) throws -> String {
        let order = order.map { #", "order": "\#($0)""# } ?? ""
        let arguments = command.map { #""args": ["sh", "-c", "\#($0)"], "# } ?? ""
        let common = """
            "name": "\(service)", "image": "\(image)", "process": {\(arguments)"env": ["POSTGRES_PASSWORD=secret"]},
            "stop_grace_period": "10m", "max_freeze": "30s",
            "lost_after": "10s", "update": {"min_healthy_time": "100ms"\(order)}
            """
        let services = ["{\(([common] + fields).joined(separator: ", "))}"] + (other.map { [$0] } ?? [])
        let text = #"{"name": "shop", "services": [\#(services.joined(separator: ", "))]}"#
        return try cluster.nodes[0].file("shop.json", text)
    }

    /// Creates the clients' table in a new database.
    ///
    /// - Returns: the node of the database.
    func createTable() async throws -> Node {
        try await eventually("the database accepts connections", every: .milliseconds(200)) {
            try await query("CREATE TABLE IF NOT EXISTS acks (id uuid PRIMARY KEY DEFAULT gen_random_uuid())")?.node
        }
    }

    func others(than node: Node) -> (Node, Node) {
        let others = cluster.nodes.filter { $0 !== node }
        return (others[0], others[1])
    }

    /// The running database containers, on the hosts that have power.
    func databases() async throws -> [(id: String, node: Node)] {
        var found: [(id: String, node: Node)] = []
        for node in cluster.nodes where FileManager.default.fileExists(atPath: node.stateDirectory) {
            found += try await node.running().filter { $0.hasPrefix("shop.db") }.map { ($0, node) }
        }
        return found
    }

    /// Runs a statement if exactly one database is running.
    private func query(_ statement: String) async throws -> (node: Node, output: String)? {
        let running = try await databases()
        guard running.count == 1, let (id, node) = running.first else { return nil }
        let namespace = "--net=\(node.stateDirectory)/ns/\(id)/net"
        return (node, try await ChildProcess.check("nsenter", [namespace] + Self.psql + ["-c", statement]))
    }

    // MARK: Checks

    /// The ids of all rows that any database has acknowledged so far.
    func acknowledged() -> Set<Substring> {
        let files = cluster.nodes.compactMap { FileManager.default.contents(atPath: "\($0.directory)/acknowledged") }
        let lines = files.flatMap { String(decoding: $0, as: UTF8.self).split(separator: "\n") }
        // The last line may be incomplete.
        return Set(lines.filter { $0.utf8.count == 36 })
    }

    /// Waits until the database has acknowledged more rows.
    func write(_ when: String) async throws {
        let count = acknowledged().count
        try await eventually("\(when): the database acknowledges rows", every: .milliseconds(100)) {
            acknowledged().count >= count + 3
        }
    }

    /// Checks that exactly one database runs, accepts writes, and has every row that was ever acknowledged.
    ///
    /// - Returns: the node of the database.
    @discardableResult
    func verify(_ when: String, on expected: Node? = nil) async throws -> Node {
        print("\(when): checking the rows")
        try await write(when)
        let wanted = acknowledged().subtracting(abandoned)
        let (node, output) = try await eventually("\(when): one database answers", every: .milliseconds(200)) {
            try await query("SELECT id FROM acks")
        }
        let lost = wanted.subtracting(output.split(separator: "\n")).count
        try #require(lost == 0, "\(when): \(lost) of \(wanted.count) acknowledged rows are missing on \(node.name)")
        try #require(node.name == (expected ?? node).name, "\(when)")
        return node
    }

    /// Checks that the replica waits for its volume, and that `why` and `cluster health` give the reason.
    func expectWaiting(because reason: String, askedOn node: Node) async throws {
        for command in [["why", "shop.db"], ["cluster", "health"]] {
            try await eventually("sctl \(command) says \"\(reason)\"", every: .milliseconds(300)) {
                let result = try await node.run(command[0], command[1])
                guard (result.output + result.errors).contains(reason) else {
                    throw ChildProcess.Failure(command: command, result: result)
                }
                return true
            }
        }
        try await requireEqual(databases().map(\.node.name), [])
    }
}

extension StellarCluster.Node {
    /// Runs `sctl`, which must fail with an error that contains `text`.
    func refuses(_ arguments: String..., saying text: String) async throws {
        let result = try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", socket] + arguments)
        try #require(result.status != 0 && result.errors.contains(text), "\(arguments): \(result)")
    }
}
