import FoundationEssentials
import StellarTestKit
import Testing

/// `sctl jobs`, called on another node than the one that runs the jobs.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct JobCommandTests {
    private func app(_ image: String, on node: String) -> String {
        #"""
        {"name": "shop", "services": [
            {"name": "report", "image": "\#(image)", "node": "\#(node)",
                "job": {"schedule": "0 3 29 2 *", "timezone": "Europe/Berlin"},
                "process": {"args": ["sh", "-c", "seq 30; sleep 1; printf done"]}},
            {"name": "broken", "image": "\#(image)", "node": "\#(node)", "job": {"manual": true, "retries": 1},
                "process": {"args": ["sh", "-c", "echo no database >&2; exit 3"]}}]}
        """#
    }

    @Test func jobsRunOnRequestAndKeepTheirOutput() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let front = cluster.nodes[0]
            let worker = cluster.nodes[1]
            try await cluster.form()
            try await front.sctl("deploy", "-f", front.file("shop.json", app(image, on: worker.name)))
            let jobs = try await front.sctl("jobs", "list")
            #expect(jobs.contains("0 3 29 2 * (Europe/Berlin)") && jobs.contains("never"), "\(jobs)")
            try await expectValue(front.sctl("jobs", "list", "-o", "json")) { $0.contains("-02-29T02:00:00Z") }
            try await expectValue(front.run("jobs", "run", "shop").errors) { $0.contains("has several jobs") }
            try await expectValue(front.run("jobs", "logs", "shop.report").errors) { $0.contains("has not run yet") }

            let output = (1...30).map { "\($0)\n" }.joined() + "done\n"
            try await expectEqual(front.sctl("jobs", "run", "shop.report"), output)
            try await expectEqual(worker.sctl("jobs", "logs", "shop.report", "--run", "1"), output)

            let failed = try await front.run("jobs", "run", "shop.broken")
            #expect(failed.status == 9 && failed.output == "no database\nno database\n", "\(failed)")
            #expect(failed.errors.contains("after 2 attempts") && failed.errors.contains("status 3"), "\(failed)")
            try await eventually("both results reach the other node") {
                let jobs = try await front.sctl("jobs", "list", "shop")
                return jobs.contains("succeeded") && jobs.contains("failed: exited")
            }

            // Every node stores the last lines of each run.
            _ = await worker.stop()
            let stored = try await front.run("jobs", "logs", "shop.report")
            #expect(stored.output.hasSuffix("30\ndone\n") && stored.errors.contains("only the last lines"), "\(stored)")
            #expect(stored.status == 11)
        }
    }
}
