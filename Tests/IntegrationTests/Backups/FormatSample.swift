import FoundationEssentials
import StellarTestKit
import Testing

/// An archive in `Formats/VERSION` of what a release has stored. Its keys protect nothing else.
enum FormatSample: String, CaseIterable {
    /// A data directory with one stopped app.
    case data
    /// A backup of that data directory.
    case backup
    /// The disks, backups, images and projects of a cluster. A script in `Tests/Applications/formats` records and uses each.
    case apps, sites

    /// The versions in the changelog that have been released.
    static var releases: [String] {
        let text = (try? String(contentsOfFile: Checkout.path("CHANGELOG.md"), encoding: .utf8)) ?? ""
        return text.split(separator: "\n").filter { $0.hasPrefix("## ") && !$0.contains("unreleased") }
            .map { String($0.dropFirst(3).prefix { $0 != " " }) }
    }

    func path(of version: String) -> String {
        Checkout.path("Tests/IntegrationTests/Formats/\(version)/\(rawValue).tar.gz")
    }

    /// An app file for the samples `data` and `backup`.
    static func shop(_ image: String, greeting: String) -> String {
        """
        {"name": "shop", "secrets": {"pw": {"generate": true}}, "services": [
          {"name": "db", "image": "\(image)", "secrets": ["pw"], "volumes": ["data:/data"], "stop_grace_period": "1ms",
           "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "1000"], "env": ["GREETING=\(greeting)"]}}
        ]}
        """
    }

    /// Runs `body` with a cluster for this sample's script.
    ///
    /// The cluster's `srv` is mounted at `/srv`, because the records name its directories. Only this suite sees that mount.
    func withCluster(_ body: (StellarCluster) async throws -> Void) async throws {
        try await StellarCluster.with(self == .sites ? 2 : 1, containerd: .each) { cluster in
            try await ChildProcess.check("sh", ["-ec", "mkdir $0; mount --bind $0 /srv", "\(cluster.directory)/srv"])
            let error = await failure { try await body(cluster) }
            try await ChildProcess.check("umount", ["--lazy", "/srv"])
            if let error { throw error }
        }
    }

    /// Runs a function of this sample's script.
    func run(_ function: String, on cluster: StellarCluster) async throws {
        let (node, script) = (cluster.nodes[0], Checkout.path("Tests/Applications/formats/\(rawValue).sh"))
        let result = try await node.asUser(
            "cd /srv; STELLAR_ADDR=\(node.socket) bash -c 'source \(script); \(function)' 2>&1 < /dev/null"
        )
        try #require(result.status == 0, "\(result.output.suffix(8000))")
    }
}
