import FoundationEssentials
import StellarTestKit
import Testing

/// Runs the README, the guides and the examples' pages, one after the other on one cluster.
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
    private static let testedElsewhere = [
        "Docs/Guides/Databases.md", "Examples/patching/README.md", "Examples/postgres-upgrade/README.md",
    ]

    /// Set `GUIDE=Secrets` to run only the pages whose path contains that word.
    @Test func commandsWork() async throws {
        let files = FileManager.default
        let pages =
            try files.contentsOfDirectory(atPath: Checkout.path("Docs/Guides")).map { "Docs/Guides/\($0)" }
            + files.contentsOfDirectory(atPath: Checkout.path("Examples")).map { "Examples/\($0)/README.md" }
        let paths = pages.filter { files.fileExists(atPath: Checkout.path($0)) && !Self.testedElsewhere.contains($0) }
        let filter = ProcessInfo.processInfo.environment["GUIDE"] ?? ".md"
        let guides = try (["README.md"] + paths.sorted())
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
