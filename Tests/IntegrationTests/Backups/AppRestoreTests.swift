import FoundationEssentials
import StellarTestKit
import Testing

/// `sctl backups restore` brings back the rows of a PostgreSQL database, from its files and from a dump.
@Suite(
    .tags(.checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .postgres, .loop),
    .timeLimit(.minutes(20))
)
struct AppRestoreTests {
    @Test func restoresADatabaseDespiteFaults() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let disk = "truncate -s 1G $0.img; mkfs.ext4 -q -m 0 $0.img; mkdir -m 700 $0; mount -o loop $0.img $0"
            try await ChildProcess.check("sh", ["-ec", disk, node.dataDirectory])
            try await cluster.form()
            let shop = Shop(
                node: node,
                spare: cluster.nodes[1],
                image: try await cluster.push("postgres", PostgresImage.builder())
            )
            try await ChildProcess.check("mkdir", [shop.gate, "\(shop.spare.directory)/repository"])
            try await node.sctl(
                "backups",
                "setup",
                "\(shop.spare.directory)/repository",
                "--schedule",
                distantSchedule,
                "--password-file",
                node.file("password", "a password for the backups")
            )
            let time = try await shop.makeBackups()
            try await shop.restoreToAFullDisk(at: time)
            try await shop.restoreACopy(at: time)
            try await shop.killWhileTheDumpLoads(in: cluster)
            try await shop.restoreTheVolumeOfADeadNode(at: time)
        }
    }
}

private struct Shop {
    let node: StellarCluster.Node
    let spare: StellarCluster.Node
    let image: String

    /// A directory with files that make the dump fail, or the restore command wait.
    var gate: String { "\(spare.directory)/gate" }

    private func deploy(backup: String) async throws {
        let common = #""image": "\#(image)", "update": {"min_healthy_time": "100ms"}"#
        let text = """
            {"name": "shop", "services": [
                {"name": "db", \(common), "node": "\(node.name)", \(DatabaseLab.volume), "backup": \(backup),
                 "process": {"env": ["POSTGRES_PASSWORD=secret", "PGUSER=postgres"]}, "ports": ["15432:5432"],
                 "mounts": [{"type": "bind", "source": "\(gate)", "destination": "/gate", "options": ["rbind", "ro"]}]},
                {"name": "web", \(common), "node": "\(spare.name)", "depends_on": ["db"], "stop_grace_period": "1ms",
                 "mounts": [{"type": "tmpfs", "destination": "\(PostgresImage.dataDirectory)"}],
                 "process": {"args": ["sleep", "10000"], "env": ["PGHOST=shop.db.stellar", "PGUSER=postgres", "PGPASSWORD=secret"]}}]}
            """
        try await node.sctl("apps", "create", "-f", node.file("shop.json", text))
    }

    /// Runs a statement from the app's other service.
    @discardableResult
    private func query(
        _ statement: String = "SELECT n FROM t ORDER BY n",
        in app: String = "shop"
    ) async throws -> [Int] {
        let output = try await eventually("\(app) answers", every: .milliseconds(200)) {
            try await spare.sctl(
                "exec",
                "\(app).web",
                "--",
                "psql",
                "-XAtq",
                "-d",
                "connect_timeout=10",
                "-c",
                statement
            )
        }
        return output.split(separator: "\n").compactMap { Int($0) }
    }

    /// Backs up row 1 as files and rows 1 and 2 as a dump, and fails to back up row 3.
    ///
    /// - Returns: a time between the first two backups.
    func makeBackups() async throws -> String {
        try await deploy(backup: "true")
        try await query("CREATE TABLE t AS SELECT 1 AS n")
        try await node.sctl("backups", "run")
        let time = try await ChildProcess.check("sh", ["-c", "printf $(date -u +%FT%TZ); sleep 1"])
        try await deploy(
            backup: """
                {"dump": "{ pg_dump --schema-only; [ ! -e /gate/fail ] || exit 3; pg_dump --data-only; } | cat",
                 "replaces": ["data"],
                 "restore": "touch /tmp/loading; while [ -e /gate/wait ]; do sleep 1; done; psql -v ON_ERROR_STOP=1"}
                """
        )
        try await query("INSERT INTO t VALUES (2)")
        try await node.sctl("backups", "run")
        try await query("INSERT INTO t VALUES (3)")
        try await ChildProcess.check("touch", ["\(gate)/fail"])
        try await node.refuses("backups", "run", saying: "the dump command of shop.db.0 exited with status 3")
        try FileManager.default.removeItem(atPath: "\(gate)/fail")
        try await eventually("the volume shows its last successful backup") {
            try await spare.sctl("volumes", "list", "shop.data", "-o", "json").replacing(" ", with: "").contains(
                #""dump":true"#
            )
        }
        return time
    }

    func restoreToAFullDisk(at time: String) async throws {
        let fill = "fallocate -l $(($(df -B1 --output=avail $0 | tail -n 1) - 100000000)) $0/filler"
        try await ChildProcess.check("sh", ["-ec", fill, node.dataDirectory])
        try await spare.refuses("backups", "restore", "shop", "--at", time, "--yes", saying: "not enough disk space")
        try await ChildProcess.check("sh", ["-ec", "rm $0/filler; sync -f $0", node.dataDirectory])
        try await expectEqual(query(), [1, 2, 3])
    }

    func restoreACopy(at time: String) async throws {
        try await spare.sctl("backups", "restore", "shop", "--at", time, "--as", "copy", "--yes")
        try await expectEqual(query(in: "copy"), [1])
        try await expectEqual(query(), [1, 2, 3])
        try await spare.sctl("apps", "stop", "copy")
        try await spare.refuses("backups", "restore", "shop", "--as", "copy", "--yes", saying: "already exists")
    }

    func killWhileTheDumpLoads(in cluster: StellarCluster) async throws {
        try await ChildProcess.check("touch", ["\(gate)/wait"])
        async let interrupted = node.run("backups", "restore", "shop", "--yes")
        try await eventually("the dump is loading", every: .milliseconds(500)) {
            try await node.exec("shop.db.0", "ls", "/tmp/loading").status == 0
        }
        node.kill()
        let result = try await interrupted
        try #require(result.status != 0)
        try await node.start()
        try await cluster.seeEachOther()
        try await node.refuses("apps", "start", "shop", saying: "has not finished")
        try await node.refuses("cluster", "health", saying: "has not finished")
        try await expectEmpty(spare.running())
        try FileManager.default.removeItem(atPath: "\(gate)/wait")
        try await node.sctl("backups", "restore", "shop", "--yes")
        try await expectEqual(query(), [1, 2])
        try await expectValue(node.sctl("volumes", "list", "--trash")) { $0.contains("shop.data") }
        // One undo covers both attempts.
        try await spare.sctl("backups", "restore", "shop", "--undo", "--yes")
        try await expectEqual(query(), [1, 2, 3])
        try await spare.sctl("backups", "restore", "shop.data", "--yes")
        try await expectEqual(query(), [1, 2])
    }

    func restoreTheVolumeOfADeadNode(at time: String) async throws {
        try await node.losePower()
        _ = try await spare.sees([(node, "dead"), (spare, "alive")])
        try await spare.sctl("backups", "restore", "shop.data", "--at", time, "--yes")
        try await expectEqual(query(), [1])
    }
}
