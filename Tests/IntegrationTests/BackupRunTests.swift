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
            #expect(try await front.run("backups", "run").errors.contains("sctl backups setup"))
            #expect(try await front.sctl("backups", "setup", location).contains(/Password: \w{32}\n/))
            let wrong = try await back.run(
                "backups",
                "setup",
                location,
                "--password-file",
                back.file("pw", "not the password")
            )
            #expect(wrong.status != 0 && wrong.errors.contains("password"), "\(wrong)")
            try await back.sctl("backups", "run")
            #expect(try await front.sctl("metrics").contains(/stellar_backup_last_success_timestamp_seconds [1-9]/))
            #expect(try await front.run("cluster", "health").errors.contains("The last complete backup is"))

            try await front.sctl("exec", "near.db", "--", "sh", "-c", "echo saved > /data/row")
            try await cluster.split([[front], [back]])
            try await eventually("the other node counts as dead", within: .seconds(120)) {
                try await front.sctl("cluster", "nodes").contains("dead") ? true : nil
            }
            let partial = try await front.run("backups", "run")
            #expect(partial.status == 5 && partial.errors.contains("cannot back up volume far."), "\(partial)")
            let list = try await front.sctl("backups", "list")
            #expect(list.contains(/complete .* far, near *\n.* partial [^,]* near *\n/), "\(list)")
            #expect(try await front.sctl("alerts", "list").contains("The last backup failed"))
            try await front.sctl("exec", "near.db", "rm", "/data/row")
            #expect(try await front.run("backups", "restore", "near").status == 7)
            try await front.sctl("backups", "restore", "near", "--yes")
            #expect(try await front.sctl("exec", "near.db", "cat", "/data/row") == "saved\n")

            try await front.sctl("backups", "verify")
            let damage = "for pack in \(location)/data/*/*; do echo damage | dd of=$pack conv=notrunc; done"
            try await ChildProcess.check("sh", ["-c", damage])
            #expect(try await front.run("backups", "verify").status != 0)
            #expect(try await front.sctl("alerts", "list").contains("backups are damaged"))
        }
    }
}
