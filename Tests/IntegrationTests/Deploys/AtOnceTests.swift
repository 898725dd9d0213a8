import StellarTestKit
import Testing

/// Concurrent commands, and commands with unknown names.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct AtOnceTests {
    @Test func createWaitsForRunningDelete() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let before = try await host.leftovers()
            // The process ignores SIGTERM: the delete takes the whole grace period.
            let text = shellApp("same", image, "trap '' TERM; while :; do sleep 1; done")
            let file = try host.file("a.json", text.replacing("200ms", with: "3s"))
            try await host.sctl("apps", "create", "-f", file)
            let first = try await host.pid("same.main.0")
            let delete = try BackgroundProcess(
                BuiltProduct.path("sctl"),
                ["--addr", host.address, "apps", "delete", "same"],
                log: "\(host.directory)/sctl.log"
            )
            // An app disappears from the list as soon as its delete is accepted.
            try await eventually("the delete is accepted") {
                try await host.sctl("apps", "list").contains("same") ? nil : true
            }
            try await host.sctl("apps", "create", "-f", file)
            let second = try await host.pid("same.main.0")
            #expect(second != first && !second.isEmpty)
            try await expectEqual(eventually("the delete ends") { delete.status }, 0)
            try await expectEqual(host.containerd.ctr("containers", "ls", "-q"), "same.main.0\n")
            #expect(try await host.runs("same"))
            try await host.sctl("apps", "delete", "same")
            try await host.isUnchanged(since: before)
        }
    }

    @Test func deleteCancelsRunningCreate() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let before = try await host.leftovers()
            let file = try host.file("a.json", shellApp("brief", image, "sleep 1000", #", "replicas": 3"#))
            let create = try BackgroundProcess(
                BuiltProduct.path("sctl"),
                ["--addr", host.address, "apps", "create", "-f", file],
                log: "\(host.directory)/sctl.log"
            )
            try await eventually("the create is accepted") {
                try await host.sctl("apps", "list").contains("brief")
            }
            try await host.sctl("apps", "delete", "brief")
            // Exit status 0: the create finished first. 7 or 9: the delete cancelled it.
            let status = try await eventually("the create ends") { create.status }
            #expect([0, 7, 9].contains(status), "\(status)")
            try await expectValue(host.sctl("apps", "list")) { !$0.contains("brief") }
            try await host.isUnchanged(since: before)
        }
    }

    @Test func unknownNamesFailWithoutSideEffects() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("there", image, "sleep 1000")))
            let pid = try await host.pid("there.main.0")
            // A prefix of a name must not match (defect D13 in the original Stellar).
            for name in ["nope", "ther", "there.mai", "there.main.1", "there.main.0.x", "there.", "../there", "THERE"] {
                for verb in ["delete", "restart", "inspect"] {
                    let result = try await host.run("apps", verb, name)
                    #expect(result.status == 4, "\(verb) \(name): \(result)")
                    #expect(result.errors.contains(name), "\(verb): \(result.errors)")
                }
            }
            try await expectEqual(host.pid("there.main.0"), pid)
            #expect(!pid.isEmpty)
            try await host.sctl("apps", "delete", "there")
            try await expectStatus(host.run("apps", "delete", "there"), 4)
        }
    }
}
