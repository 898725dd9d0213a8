import StellarTestKit
import Testing

@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct BackupRunTests {
    @Test func aPartitionOrDamageIsReportedAndTheRestCanBeRestored() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (front, back) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            for (app, node) in [("near", front), ("far", back)] {
                let project = """
                    name: \(app)
                    services:
                      db:
                        image: \(image)
                        command: sleep 1000
                        stop_grace_period: 0s
                        x-machines: [\(node.name)]
                        volumes: ["data:/data"]
                    """
                try await front.sctl("deploy", "-f", front.file("compose.yaml", project))
            }
            let location = "\(front.directory)/offsite"
            try await expectValue(front.run("backups", "run").errors) { $0.contains("sctl backups setup") }
            try await expectValue(front.sctl("backups", "setup", location)) { $0.contains(/Password: \w{32}\n/) }
            let wrong = try await back.run(
                "backups",
                "setup",
                location,
                "--password-file",
                back.file("pw", "not the password")
            )
            #expect(wrong.status != 0 && wrong.errors.contains("password"), "\(wrong)")
            try await back.sctl("backups", "run")
            try await cluster.settle()
            try await expectValue(front.sctl("metrics")) {
                $0.contains(/stellar_backup_last_success_timestamp_seconds [1-9]/)
            }
            try await expectValue(front.run("cluster", "health").errors) { $0.contains("The last complete backup is") }

            try await front.sctl("exec", "near.db", "--", "sh", "-c", "echo saved > /data/row")
            try await cluster.split([[front], [back]])
            try await eventually("the other node counts as dead", within: .seconds(120)) {
                try await front.sctl("cluster", "nodes").contains("dead")
            }
            let partial = try await front.run("backups", "run")
            #expect(partial.status == 5 && partial.errors.contains("cannot back up volume far."), "\(partial)")
            let list = try await front.sctl("backups", "list")
            #expect(list.contains(/complete .* far, near *\n.* partial [^,]* near *\n/), "\(list)")
            try await expectValue(front.sctl("alerts", "list")) { $0.contains("The last backup failed") }
            try await front.sctl("exec", "near.db", "rm", "/data/row")
            try await expectStatus(front.run("backups", "restore", "near"), 7)
            try await front.sctl("backups", "restore", "near", "--yes")
            try await expectEqual(front.sctl("exec", "near.db", "cat", "/data/row"), "saved\n")

            try await front.sctl("backups", "verify")
            let damage = "for pack in \(location)/data/*/*; do echo damage | dd of=$pack conv=notrunc; done"
            try await ChildProcess.check("sh", ["-c", damage])
            try await expectValue(front.run("backups", "verify")) { $0.status != 0 }
            try await expectValue(front.sctl("alerts", "list")) { $0.contains("backups are damaged") }
        }
    }
}
