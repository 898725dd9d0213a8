import FoundationEssentials
import StellarTestKit
import Testing

/// A row of `sctl images list`.
struct ListedImage: Decodable {
    fileprivate struct List: Decodable {
        var items: [ListedImage]
    }

    var name: String
    var digest: String
    var nodes: [String]
    var apps: [String]
}

extension StellarCluster {
    /// Builds a busybox image with a file `/data` of random bytes in a layer of its own.
    func randomImage(_ name: String, bytes: Int) async throws -> BuiltImage {
        var builder = try await ImageBuilder.busybox(further: [[.init("data", .random(bytes))]])
        builder.compression = .none
        return try await builder.build(in: "\(directory)/\(name)")
    }
}

extension StellarCluster.Node {
    func images() async throws -> [ListedImage] {
        let text = try await sctl("images", "list", "-o", "json")
        return try JSONDecoder().decode(ListedImage.List.self, from: Data(text.utf8)).items
    }

    /// Deploys an app with one idle replica on each of `nodes`.
    func deployIdle(_ app: String, image: String, on nodes: [StellarCluster.Node]) async throws -> ChildProcess.Result {
        let place = nodes.map { "\"\($0.name)\"" }.joined(separator: ", ")
        let settings = """
            , "replicas": \(nodes.count), "placement_preference": {"node_ids": [\(place)]}, "update": {"min_healthy_time": "0s"}
            """
        return try await run(
            "apps",
            "create",
            "-f",
            file("\(app).json", shellApp(app, image, "exec sleep 1000", settings))
        )
    }

    /// The path of a blob in this node's containerd.
    func path(ofBlob digest: String) -> String {
        "\(directory)/containerd/root/io.containerd.content.v1.content/blobs/sha256/\(digest.dropFirst("sha256:".count))"
    }

    /// Removes a blob, and waits for containerd's garbage collector. Until it runs, containerd can restore the blob.
    func removeBlob(_ digest: String) async throws {
        _ = try await ctr("content", "rm", digest)
        try await eventually("\(digest) is gone") {
            // The file stays until a garbage collection, and containerd may schedule none. This forces one.
            _ = try await ctr("leases", "create", "--id", "collect")
            _ = try await ctr("leases", "delete", "--sync", "collect")
            return try await ChildProcess.run("test", ["-e", path(ofBlob: digest)]).status != 0
        }
    }

    /// Runs a shell command as a user who has logged in on this host.
    func asUser(_ script: String) async throws -> ChildProcess.Result {
        let path = BuiltProduct.path("sctl").dropLast("/sctl".count)
        let setup = "export HOME=\(directory) XDG_CONFIG_HOME= TMPDIR=\(directory) PATH=\(path):$PATH; cd; "
        return try await inside("sh", "-ec", setup + script)
    }

    /// Logs in on this host, which has no daemon, with a role that `node` grants.
    ///
    /// - Parameter apps: The pattern that the login is limited to; nil for all apps.
    func logIn(through node: StellarCluster.Node, apps: String? = nil) async throws {
        let grant = ["--addr", node.socket, "access", "grant", "ci", "--role", "deploy"]
        let login = try await ChildProcess.check(
            BuiltProduct.path("sctl"),
            grant + (apps.map { ["--apps", $0] } ?? [])
        )
        let result = try await asUser("sctl login \(try file("ci.login", login))")
        try #require(result.status == 0, "\(result)")
    }
}
