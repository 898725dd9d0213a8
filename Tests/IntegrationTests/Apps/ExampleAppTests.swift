import FoundationEssentials
import StellarTestKit
import Testing

/// Deploys the app files in `Examples/` that were converted from compose files, using stand-in images.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .redis, .caddy), .timeLimit(.minutes(15)))
struct ExampleAppTests {
    @Test func immichKeepsAPhoto() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (first, second) = try await start(cluster)
            let images = [
                "ghcr.io/immich-app/immich-server:release": try await StandInImages.immichServer(),
                "ghcr.io/immich-app/immich-machine-learning:release": try await StandInImages.immichMachineLearning(),
                "ghcr.io/immich-app/postgres:14-vectorchord0.4.3-pgvectors0.2.0": try await StandInImages.postgres(),
            ]
            let redis = ["docker.io/valkey/valkey:8-bookworm": try await cluster.pushRedis()]
            let file = try await example("immich", on: first, of: cluster, images, redis)
            try await second.sctl("apps", "create", "-f", file)

            let photo = try first.file("photo", "meow")
            let url = "http://photos.test/cgi-bin"
            try await eventually("the photo is there") {
                _ = try await second.request("\(url)/upload?tom", "--data-binary", "@\(photo)")
                return try await second.request("\(url)/photo?tom") == "cat: meow"
            }
            // The port is published on every node, and the photo survives deleting and recreating the app.
            try await second.sctl("apps", "delete", "immich")
            try await second.sctl("apps", "create", "-f", file)
            try await eventually("the photo is still there") {
                let page = "http://\(first.address):2283/cgi-bin/photo?tom"
                let shown = try await second.inside("curl", "-s", "-m", "20", page).output
                return shown == "cat: meow\n"
            }
        }
    }

    @Test func mastodonPublishesAPost() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (first, second) = try await start(cluster)
            let images = [
                "ghcr.io/mastodon/mastodon:v4.3.17": try await StandInImages.mastodon(),
                "ghcr.io/mastodon/mastodon-streaming:v4.3.17": try await StandInImages.mastodonStreaming(),
                "docker.io/library/postgres:14-alpine": try await StandInImages.postgres(),
            ]
            let redis = ["docker.io/library/redis:7-alpine": try await cluster.pushRedis()]
            let file = try await example("mastodon", on: first, of: cluster, images, redis)
            // The image's user needs write access to the directory (see Docs/Reference/AppFile.md).
            let media = "\(first.directory)/srv/mastodon/system"
            try await ChildProcess.check("install", ["-d", "-o", "991", "-g", "991", media])
            try await second.sctl("apps", "create", "-f", file)

            let url = "https://social.test"
            try await eventually("the post is published") {
                _ = try await second.request("\(url)/cgi-bin/post?hello")
                return try await second.request("\(url)/system/hello") == "hello"
            }
            try await expectEqual(second.request("\(url)/api/v1/streaming/health"), "OK")
            try await eventually("the migration is completed") {
                try await first.sctl("apps", "inspect", "mastodon").contains("Status: completed")
            }
        }
    }

    private func start(_ cluster: StellarCluster) async throws -> (StellarCluster.Node, StellarCluster.Node) {
        try await cluster.form()
        try await cluster.haveRoutes()
        return (cluster.nodes[0], cluster.nodes[1])
    }

    /// Adapts an example to use the test registry, the node's directory for data, and private host names.
    private func example(
        _ name: String,
        on node: StellarCluster.Node,
        of cluster: StellarCluster,
        _ built: [String: ImageBuilder],
        _ pushed: [String: String]
    ) async throws -> String {
        var images = pushed
        for (image, builder) in built {
            images[image] = try await cluster.push("stand-in-\(images.count)", builder)
        }
        var text = try String(contentsOf: URL(filePath: "\(Checkout.root)/Examples/\(name).json"), encoding: .utf8)
        for (image, standIn) in images {
            #expect(text.contains("\"\(image)\""))
            text = text.replacing("\"\(image)\"", with: "\"\(standIn)\"")
        }
        text = text.replacing("ctr-00", with: node.name).replacing("\"/srv/", with: "\"\(node.directory)/srv/")
        return try node.file("\(name).json", text.replacing(".example.com", with: ".test"))
    }
}
