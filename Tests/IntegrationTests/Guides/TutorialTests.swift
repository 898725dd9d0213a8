import StellarTestKit
import Testing

/// Runs the pages in which the reader switches a node off.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .pebble, .postgres, .shop, .buildah),
    .timeLimit(.minutes(20))
)
struct TutorialTests {
    @Test(arguments: [
        ("Docs/GettingStarted.md", "Survive a node failure", "Bring the node back"),
        ("Docs/Guides/Databases.md", "Recover from a failed node", "If the node comes back"),
    ])
    func commandsWork(page: String, failure: String, recovery: String) async throws {
        let guide = try Guide(page)
        let powerOff = try guide.start(of: failure)
        let powerOn = try guide.start(of: recovery)
        try await GuideLab.with([guide]) { lab in
            let victim = lab.cluster.nodes[1]
            try await lab.run(guide.steps[..<powerOff], of: guide)
            try await victim.losePower()
            try await lab.cluster.nodes[0].sees([(victim, "dead")])
            try await lab.run(guide.steps[powerOff..<powerOn], of: guide)
            try await victim.boot()
            try await lab.cluster.seeEachOther()
            try await lab.run(guide.steps[powerOn...], of: guide)
        }
    }
}
