import FoundationEssentials
import Glibc
import Synchronization

/// A test cluster on one machine. Each host runs the real daemon in its own network namespace, with an address on a
/// common bridge. The bridge has a namespace too, so no traffic reaches this machine's network and any link can be cut.
///
///     try await StellarCluster.with(3, containerd: .each) { cluster in
///         for node in cluster.nodes { try await node.start() }
///         let image = try await cluster.push("busybox", .busybox())
///         try await cluster.nodes[0].sctl("apps", "create", "-f", node.file("app.json", text))
///     }
///
/// The faults are in `StellarCluster+Faults.swift`; ``Node`` is one host.
package final class StellarCluster: Sendable {
    /// How containerd is provided to the nodes.
    package enum Containerd: String, Sendable, CaseIterable {
        /// No containerd: for tests that need no containers.
        case none
        /// One containerd, in which each node has a namespace: takes much less memory than `each`.
        case shared
        /// One containerd per node, in the node's network namespace, as on real hosts.
        case each
    }

    package let nodes: [Node]
    /// The network namespace of the bridge, which is named `bridge`.
    package let hub: String
    package let containerd: Containerd
    /// The directory that holds all of the cluster's files.
    package let directory: String
    let prefix: String
    private let parts = Mutex(Parts())

    private struct Parts {
        var registry: TestRegistry?
        var shared: TestContainerd?
    }

    /// The hub's own address on the bridge; the registry listens there.
    static let hubAddress = "10.77.0.254"

    /// - Parameters:
    ///   - count: at most 250.
    ///   - directory: the directory for the cluster's files. It must exist and have a unique name.
    ///   - prefix: the name prefix for network and containerd namespaces.
    package init(count: Int, containerd: Containerd, directory: String, prefix: String) {
        self.containerd = containerd
        self.directory = directory
        self.prefix = prefix
        let hub = "\(prefix)hub"
        self.hub = hub
        nodes = (0..<count).map { index in
            Node(index: index, prefix: prefix, hub: hub, directory: "\(directory)/\(index)")
        }
    }

    /// Runs `body` with a new cluster, and then removes the cluster. Does not start the daemons.
    package static func with<R: Sendable>(
        _ count: Int,
        containerd: Containerd = .none,
        _ body: (StellarCluster) async throws -> R
    ) async throws -> R {
        try await TemporaryDirectory.with { directory in
            let cluster = StellarCluster(
                count: count,
                containerd: containerd,
                directory: directory,
                prefix: "stl\(uniqueName())"
            )
            let runtimeLogs = ([directory] + cluster.nodes.map(\.directory)).map { "\($0)/containerd/containerd.log" }
            do {
                let proxyLogs =
                    cluster.nodes.map { "\($0.dataDirectory)/proxy/logs/caddy.log" } + [
                        "\(cluster.directory)/pebble.log"
                    ]
                let value = try await FailureLogs.showing(runtimeLogs + proxyLogs + cluster.nodes.map(\.log)) {
                    try await cluster.make()
                    let value = try await body(cluster)
                    for node in cluster.nodes { try DaemonCrash.check(node.logged()) }
                    return value
                }
                await cluster.remove()
                return value
            } catch {
                await cluster.remove()
                throw error
            }
        }
    }

    /// Creates the hosts, their containerd instances and the registry. Does not start the daemons.
    package func make() async throws {
        try await ChildProcess.check("ip", ["netns", "add", hub])
        // A fixed hardware address: otherwise the bridge takes that of a port, and changes it when that port is removed.
        try await ChildProcess.check(
            "ip",
            ["-n", hub, "link", "add", "bridge", "address", "0a:77:00:00:00:fe", "type", "bridge"]
        )
        try await ChildProcess.check("ip", ["-n", hub, "link", "set", "bridge", "up"])
        for node in nodes { try await node.plug() }
        if nodes.count > Self.dynamicNeighbours { try await addNeighbours() }
        guard containerd != .none else { return }
        try await ChildProcess.check("ip", ["-n", hub, "link", "set", "lo", "up"])
        try await ChildProcess.check("ip", ["-n", hub, "address", "add", "\(Self.hubAddress)/24", "dev", "bridge"])
        let registry = try await startRegistry()
        parts.withLock { $0.registry = registry }
        for node in nodes { try node.useRegistry(registry) }
        if containerd == .shared {
            let shared = try await startContainerd(in: "\(directory)/containerd", namespace: prefix, wrapper: [])
            parts.withLock { $0.shared = shared }
            for node in nodes { node.use(shared) }
        } else {
            for node in nodes {
                let own = try await startContainerd(
                    in: "\(node.directory)/containerd",
                    namespace: node.containerdNamespace,
                    wrapper: node.wrapper
                )
                node.use(own)
            }
        }
    }

    /// The largest cluster that uses dynamic ARP. The kernel's neighbour table is shared by all network namespaces and
    /// holds `gc_thresh3` entries, 1,024 by default (arp(7)), which is enough for every pair of this many hosts.
    private static let dynamicNeighbours = 30

    /// Adds permanent neighbour entries for all hosts on each host. They do not count for the limit (since Linux 5.0).
    private func addNeighbours() async throws {
        let lines = nodes.map {
            "neighbour replace \($0.address) lladdr \($0.hardwareAddress) dev eth0 nud permanent\n"
        }
        let file = "\(directory)/neighbours"
        try TemporaryDirectory.write(lines.joined().utf8, to: file)
        for node in nodes { try await ChildProcess.check("ip", ["-n", node.namespace, "-batch", file]) }
    }

    private func startRegistry() async throws -> TestRegistry {
        let folder = "\(directory)/registry"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let host = "\(Self.hubAddress):5000"
        return try await TestRegistry.start(in: folder, at: host, listening: "0.0.0.0:5000", wrapper: wrapper)
    }

    private func startContainerd(in folder: String, namespace: String, wrapper: [String]) async throws -> TestContainerd
    {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let containerd = try TestContainerd(directory: folder, namespace: namespace, wrapper: wrapper)
        do {
            try await containerd.start()
        } catch {
            await containerd.remove()
            throw error
        }
        return containerd
    }

    /// The registry, which also is the nodes' mirror of docker.io; nil without containerd.
    package var registry: TestRegistry? { parts.withLock { $0.registry } }

    /// Builds an image and pushes it to the registry. Returns its reference.
    package func push(_ repository: String, tag: String = "latest", _ builder: ImageBuilder) async throws -> String {
        guard let registry else { throw FileFailure(path: "registry", operation: "push", number: ENOTCONN) }
        return try await TemporaryDirectory.with { folder in
            try await builder.build(in: folder).push(to: registry, repository, tag: tag)
        }
    }

    /// Pushes an image of this machine's Redis under the name that the original Stellar's example uses. Returns its
    /// reference.
    @discardableResult
    package func pushRedis() async throws -> String {
        let image = "library/redis:alpine"
        try await ChildProcess.check(
            wrapper[0],
            Array(wrapper.dropFirst()) + ["\(Checkout.root)/scripts/demo/make-image.sh", "127.0.0.1:5000/\(image)"]
        )
        return "docker.io/\(image)"
    }

    /// Waits until the running daemons have the same records, and none is creating or removing a container. Call it between a
    /// change on one node and a read from another. The network must not be partitioned.
    package func settle() async throws {
        struct Unsettled: Error { let rows: [Substring] }
        let query = "SELECT bucket, key, stamp FROM entries UNION ALL SELECT 'journal', subject, operation FROM journal"
        try await eventually("the cluster settles", every: .milliseconds(100)) {
            var stores: [Set<Substring>] = []
            for node in nodes where node.daemon != nil {
                let rows = try await ChildProcess.check(
                    "sqlite3",
                    ["-readonly", "\(node.dataDirectory)/stellar.db", query]
                )
                stores.append(Set(rows.split(separator: "\n")))
            }
            let open = Set(stores.joined()).filter { row in
                row.hasPrefix("journal|") || stores.contains { !$0.contains(row) }
            }
            guard open.isEmpty else { throw Unsettled(rows: open.sorted()) }
            return true
        }
    }

    /// The command prefix that runs a program in the hub's network namespace.
    private var wrapper: [String] { ["nsenter", "--net=/run/netns/\(hub)"] }

    /// Stops and removes the cluster, even if an earlier process created it with the same directory and prefix.
    package func remove() async {
        for node in nodes { node.kill() }
        let namespaces = nodes.map(\.containerdNamespace)
        for node in nodes where containerd == .each { await node.containerd?.remove() }
        if let shared = parts.withLock({ $0.shared }) { await shared.remove(namespaces: namespaces) }
        parts.withLock { $0 = Parts() }
        // These servers exist only if an earlier process created the cluster.
        for process in Leftovers.servers(below: directory) { _ = Glibc.kill(process, SIGKILL) }
        for namespace in namespaces { await Leftovers.removeContainers(of: namespace) }
        // Container network namespaces are mounted under the state directory, which is itself a mount.
        Leftovers.unmountAll(below: directory)
        Leftovers.removeSocketLinks(into: directory)
        for node in nodes { await node.removeTunnel() }
        for namespace in nodes.map(\.namespace) + [hub] {
            _ = try? await ChildProcess.run("ip", ["netns", "delete", namespace])
        }
        // A runc process that has only just exited may have recreated its directory.
        for namespace in namespaces { await Leftovers.removeContainers(of: namespace) }
    }
}
