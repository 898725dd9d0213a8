import FoundationEssentials
import StellarTestKit
import Testing

/// Runs the README and the guides, one after the other on one cluster.
@Suite(
    .tags(.full),
    .requires(
        .root,
        .netns,
        .containerd,
        .cni,
        .registry,
        .busybox,
        .caddy,
        .pebble,
        .postgres,
        .redis,
        .shop,
        .buildah
    ),
    .timeLimit(.minutes(30))
)
struct GuideTests {
    /// `TutorialTests` runs the first, and `test-maintenance.sh` the others.
    private static let testedElsewhere = ["Databases.md", "Patching.md", "PostgreSQLUpgrade.md"]

    /// Set `GUIDE=Secrets` to run only the pages whose path contains that word.
    @Test func commandsWork() async throws {
        let directory = Checkout.path("Docs/Guides")
        let names = try FileManager.default.contentsOfDirectory(atPath: directory).filter {
            !Self.testedElsewhere.contains($0)
        }
        let filter = ProcessInfo.processInfo.environment["GUIDE"] ?? ".md"
        let guides = try (["README.md"] + names.sorted().map { "Docs/Guides/\($0)" })
            .filter { $0.contains(filter) }.map(Guide.init).filter { !$0.steps.isEmpty }
        try #require(!guides.isEmpty)
        try await GuideLab.with(guides) { lab in
            for guide in guides {
                // A failed step has recorded its issue. The other pages do not depend on this one.
                do { try await lab.run(guide.steps, of: guide) } catch is ExpectationFailedError {}
            }
        }
    }
}
