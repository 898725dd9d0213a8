import StellarTestKit
import Testing

/// The commands of the guides work in their order, and print what the guides show.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct TutorialTests {
    @Test(.requires(.redis)) func everyCommandOfTheTutorialWorks() async throws {
        let guide = try Guide("Tutorial.md")
        try #require(guide.steps.count > 15 && guide.appFile.contains("shop"))
        try await StellarCluster.with(3, containerd: .each) { cluster in
            try await cluster.pushRedis()
            _ = try await cluster.push("library/busybox", .busybox())
            try await cluster.form()
            try await cluster.haveRoutes()
            try await guide.run(guide.steps, on: cluster.nodes[0])
        }
    }

    @Test(.requires(.postgres)) func everyCommandOfTheDatabaseGuideWorks() async throws {
        let guide = try Guide("Database.md")
        let death = try #require(guide.steps.firstIndex { $0.section == "Recover from a dead node" })
        let comeback = try #require(guide.steps.firstIndex { $0.section == "If the node comes back" })
        try await StellarCluster.with(3, containerd: .each) { cluster in
            _ = try await cluster.push("library/postgres", tag: "17", PostgresImage.builder())
            try await cluster.form()
            let (node, victim) = (cluster.nodes[0], cluster.nodes[1])
            try await guide.run(guide.steps[..<death], on: node)
            try await victim.losePower()
            try await node.sees([(victim, "dead")])
            try await guide.run(guide.steps[death..<comeback], on: node)
            try await victim.boot()
            try await cluster.seeEachOther()
            try await guide.run(guide.steps[comeback...], on: node)
        }
    }
}
