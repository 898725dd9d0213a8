import StellarCore
import StellarTestKit
import Testing

@Suite(
    .tags(.checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .loop),
    .timeLimit(.minutes(10))
)
struct BackupRunTests {
    @Test func aPartitionOrDamageIsReportedAndTheRestCanBeRestored() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            // `back` coordinates the backups, and has a small disk.
            let ranked = cluster.nodes.ranked(for: "backups", by: \.name)
            let (front, back) = (ranked[1], ranked[0])
            let disk = "truncate -s 128M $0.img; mkfs.ext4 -q -m 0 $0.img; mkdir -m 700 $0; mount -o loop $0.img $0"
            try await ChildProcess.check("sh", ["-ec", disk, back.dataDirectory])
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
            try await expectValue(front.sctl("backups", "setup", location, "--schedule", distantSchedule)) {
                $0.contains(/Password: \w{32}\n/)
            }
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

            let notes = Notes(node: front, image: image)
            try await notes.restoreADumpBesideFiles(whileFull: back)
            try await notes.saveTheRestOfAHostileApp()

            try await front.sctl("exec", "near.db", "--", "sh", "-c", "echo saved > /data/row")
            try await cluster.split([[front], [back]])
            try await eventually("the other node counts as dead", within: .seconds(120)) {
                try await front.sctl("cluster", "nodes").contains("dead")
            }
            let partial = try await front.run("backups", "run")
            #expect(partial.status == 11 && partial.errors.contains("cannot back up volume far."), "\(partial)")
            let list = try await front.sctl("backups", "list")
            #expect(list.contains(/complete .* far, near *\n(.*\n){5}.* partial [^,]* near *\n/), "\(list)")
            #expect(list.contains(/near.data +volume +6 B/) && list.contains("lacks volume far.data."), "\(list)")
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

/// An app with a dump, uploads and a busy cache.
private struct Notes {
    let node: StellarCluster.Node
    let image: String

    @discardableResult
    private func shell(_ script: String) async throws -> String {
        try await node.sctl("exec", "notes.web", "--", "sh", "-ec", script)
    }

    func restoreADumpBesideFiles(whileFull other: StellarCluster.Node) async throws {
        let project = """
            name: notes
            services:
              web:
                image: \(image)
                command: sh -c 'while sleep 0.2; do date > /uploads/busy; done'
                stop_grace_period: 0s
                x-machines: [\(node.name)]
                volumes: ["db_data:/db", "uploads:/uploads", "logs:/logs"]
                x-stellar:
                  update: {min_healthy_time: 0s}
                  backup_exclude: [/uploads/cache, /uploads/hole]
                  backup:
                    dump: while [ -e /db/endless ]; do echo; sleep 1; done; echo; touch /db/rows; cat /db/rows
                    restore: grep . >> /db/rows
                    replaces: [db_data]
            """
        try await node.sctl("deploy", "-f", node.file("compose.yaml", project))
        try await shell(
            "echo row > /db/rows; cd /uploads; echo photo > photo; mkdir cache; echo x > cache/.x; truncate -s 8000G hole"
        )
        try await ChildProcess.check("sh", ["-c", "cat /dev/zero > $0/filler; true", other.dataDirectory])
        // The other node coordinates the backups until it has announced its full disk.
        try await eventually("the backup avoids the full node", every: .seconds(1)) {
            try await node.run("backups", "run", "notes").status == 0
        }
        try await shell("echo later >> /db/rows; rm /uploads/photo /uploads/hole")
        try await node.sctl("backups", "restore", "notes", "--yes")
        try await ChildProcess.check("sh", ["-ec", "rm $0/filler; sync -f $0", other.dataDirectory])
        try await expectEqual(shell("cd /uploads; cat /db/rows photo; ls -A cache; [ ! -e hole ]"), "row\nphoto\n")
        try await expectValue(node.sctl("backups", "list", "notes")) {
            $0.contains("leaves out cache, hole in volume notes.uploads")
        }
    }

    func saveTheRestOfAHostileApp() async throws {
        let directory = "\(node.directory)/media"
        let path = "\(node.name):\(directory)"
        try await ChildProcess.check("sh", ["-ec", "mkdir $0; echo film > $0/film; ln -s $0 $0-link", directory])
        try await node.refuses("backups", "setup", "--host-path", "\(path)-link", saying: "symbolic link")
        try await node.sctl("backups", "setup", "--host-path", path, "--append-only")
        try await shell("echo newer > /uploads/photo; truncate -s 15000G /logs/hole")
        try await node.refuses("backups", "run", saying: "cannot back up volume notes.logs: it has more than")
        try await shell("rm /logs/hole /uploads/photo; touch /db/endless")
        try await node.refuses("backups", "restore", "notes.photos", "--yes", saying: "notes.uploads")
        try await node.sctl("backups", "restore", "notes.uploads", "--yes")
        try await expectEqual(shell("cat /uploads/photo"), "newer\n")

        try await node.sctl("backups", "restore", path, "--as", "host.media")
        let film = try await ChildProcess.check("cat", ["\(node.dataDirectory)/volumes/host.media/data/film"])
        #expect(film == "film\n")

        try await node.sctl("backups", "setup", "--time-limit", "5s")
        try await node.refuses("backups", "run", "notes", saying: "the time limit of 5s ran out")
        try await node.sctl("backups", "setup", "--time-limit", "0", "--remove-host-path", path)
        try await node.sctl("rm", "notes")
        for volume in ["notes.db-data", "notes.uploads", "notes.logs", "host.media"] {
            try await node.sctl("volumes", "delete", volume)
        }
    }
}
