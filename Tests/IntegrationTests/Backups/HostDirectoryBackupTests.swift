import StellarTestKit
import Testing

/// Backups and exports have all of an app's data, as it was at one instant.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct HostDirectoryBackupTests {
    @Test func hostDirectoriesComeBackWithTheirApp() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (old, new) = (cluster.nodes[0], cluster.nodes[1])
            for node in cluster.nodes { try await node.start() }
            var images: [String] = []
            for version in ["1", "2"] {
                var builder = try await ImageBuilder.busybox()
                builder.environment.append("VERSION=\(version)")
                images.append(try await cluster.push("shop", tag: version, builder))
            }
            let shop = Shop(node: old, root: "\(cluster.directory)/srv")
            let url = "\(cluster.directory)/backups"
            try await shop.onHost("mkdir shop; echo one > settings; mkdir private; echo key > private/key")
            try await shop.deployWithoutBackups(images[0])
            let password = try old.file("password", ClusterRestoreTests.password)
            try await old.sctl("backups", "setup", url, "--schedule", distantSchedule, "--password-file", password)
            try await expectValue(old.run("cluster", "health").errors) { !$0.contains("not backed up") }

            try await shop.restoreOnlyWhatIsEmpty()
            try await shop.outgrowTheLimit(upgradingTo: images[1])

            old.kill()
            try await shop.onHost("mv shop old; rm settings")
            try await expectEqual(ClusterRestoreTests().restore(url, on: new), "")
            try await Shop(node: new, root: shop.root).expectData()
        }
    }

    @Test func twoAppsNeverEndUpInOneDirectory() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            try await cluster.form()
            let image = try await cluster.push("busybox", .busybox())
            let (first, second, path) = (cluster.nodes[0], cluster.nodes[1], "\(cluster.directory)/srv")
            for (app, node) in [("near", first), ("far", second)] {
                let project = """
                    name: \(app)
                    services:
                      db:
                        image: \(image)
                        command: sleep 1000
                        stop_grace_period: 1ms
                        x-machines: [\(node.name)]
                        volumes: ["\(path):/data"]
                    """
                try await first.sctl("deploy", "--allow", "privileges", "-f", first.file("compose.yaml", project))
            }
            try await first.sctl("backups", "setup", "\(cluster.directory)/backups", "--schedule", distantSchedule)
            try await cluster.settle()
            try await first.sctl("backups", "run")
            try await expectValue(first.sctl("backups", "list")) { list in
                cluster.nodes.allSatisfy { list.contains("\($0.name):\(path)") }
            }
            second.kill()
            try await eventually("the other node counts as dead", within: .seconds(120)) {
                try await first.sctl("cluster", "nodes").contains("dead")
            }
            try await first.refuses("backups", "restore", "far", "--yes", saying: "has the data of near")
            try await first.sctl("exec", "near.db", "--", "touch", "/data/row")
            try await first.sctl("rm", "near")
            try await first.refuses("backups", "restore", "far", "--yes", saying: "still has the data of near")
        }
    }

    @Test func aBusyDatabaseIsExportedAndBackedUpWhole() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await cluster.form()
            let image = try await cluster.push("busybox", .busybox())
            // Each transaction keeps the sum at 0, and changes the start and the end of a file. sqlite3 is the host's.
            let project = """
                name: bank
                services:
                  db:
                    image: \(image)
                    stop_grace_period: 1ms
                    volumes: ["data:/data", "\(cluster.directory)/host:/host", "/usr:/opt:ro", "/usr/lib:/lib:ro"]
                    x-stellar: {max_freeze: 30s, update: {min_healthy_time: 0s}}
                    command:
                      - sh
                      - -ec
                      - |
                        [ -e /lib64 ] || ln -s opt/lib64 /lib64
                        for db in /data/db /host/db; do
                          /opt/bin/sqlite3 $$db 'create table t(id integer primary key, n, pad);
                            insert into t select value, 0, zeroblob(1000) from generate_series(1, 20000)'
                          while usleep 5000; do
                            echo 'pragma synchronous=off; begin; update t set n=n-1 where id=1;
                              update t set n=n+1 where id=20000; commit;'
                          done | /opt/bin/sqlite3 $$db &
                        done
                        while usleep 50000; do date +%s > /beat.new; mv /beat.new /beat; done
                """
            try await node.sctl("deploy", "--yes", "--allow", "privileges", "-f", node.file("compose.yaml", project))
            try await eventually("the databases are in use", within: .seconds(120)) {
                try await node.run("exec", "bank.db", "--", "cat", "/beat").status == 0
            }
            // The reader of the second export waits until the service has made progress.
            let script = """
                export STELLAR_ADDR=\(node.socket)
                sum() { sqlite3 $1/db 'select sum(n), max(n) > 0 from t; pragma integrity_check'; }
                beat() { sctl exec bank.db -- cat /beat < /dev/null; }
                mkdir a b c; sctl volumes export bank.data | tar -xC a; sum a
                sctl volumes export bank.data | {
                  dd bs=512 count=1 iflag=fullblock status=none; first=$(beat); while [ $(beat) = $first ]; do :; done; cat
                } | tar -xC b; sum b
                sctl backups setup $PWD/backups --schedule '\(distantSchedule)' > /dev/null; sctl backups run > /dev/null
                sctl backups restore \(node.name):\(cluster.directory)/host --as bank.copy > /dev/null
                sctl volumes export bank.copy | tar -xC c; sum c
                """
            let result = try await node.asUser(script)
            #expect(result.status == 0 && result.output == String(repeating: "0|1\nok\n", count: 3), "\(result)")
        }
    }
}

/// An app with a volume, a host directory, another one inside it, and a single file.
private struct Shop {
    let node: StellarCluster.Node
    let root: String

    @discardableResult
    func onHost(_ script: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "mkdir -p $0; cd $0; \(script)", root])
    }

    @discardableResult
    private func shell(_ script: String) async throws -> String {
        try await node.sctl("exec", "shop.web", "--", "sh", "-ec", script)
    }

    /// - Returns: everything that the command printed.
    @discardableResult
    private func succeed(_ arguments: String) async throws -> String {
        let result = try await node.asUser("sctl --addr \(node.socket) \(arguments) 2>&1")
        try #require(result.status == 0, "\(arguments): \(result)")
        return result.output
    }

    @discardableResult
    private func deploy(_ image: String, excluding excluded: String = "/shop/cache") async throws -> String {
        let project = """
            name: shop
            services:
              web:
                image: \(image)
                command: sleep 1000
                stop_grace_period: 1ms
                volumes:
                  - data:/data
                  - \(root)/shop:/shop
                  - \(root)/shop/uploads:/uploads
                  - \(root)/settings:/settings
                  - /dev/null:/device
                x-stellar: {update: {min_healthy_time: 0s}, backup_exclude: [\(excluded)]}
            """
        return try await succeed("deploy --yes --allow privileges -f \(node.file("compose.yaml", project))")
    }

    func expectData(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let found = try await shell(
            "cd /shop; cat row /uploads/photo /settings /data/row; stat -c '%u:%g %a' . row; readlink link; ls -A cache"
        )
        #expect(found == "row\nphoto\none\nvolume\n7:8 750\n7:8 604\n\(root)/private\n", sourceLocation: sourceLocation)
    }

    func deployWithoutBackups(_ image: String) async throws {
        try await expectValue(deploy(image)) { $0.contains("backups setup URL") }
        for excluded in ["/shop/cache, /other", "/shop/cache", "/shop/cache"] {
            try await expectValue(deploy(image, excluding: excluded)) { !$0.contains("backups setup") }
        }
        try await expectValue(succeed("cluster health")) { $0.contains("not backed up") }
        try await shell(
            """
            cd /shop; echo row > row; echo photo > /uploads/photo; echo volume > /data/row; mkdir cache; echo x > cache/x
            ln -s \(root)/private link; chown 7:8 . row; chmod 750 .; chmod 604 row
            """
        )
    }

    func restoreOnlyWhatIsEmpty() async throws {
        try await node.sctl("backups", "run")
        try await shell("echo newer > /shop/row; rm /uploads/photo")
        try await expectValue(succeed("backups restore shop --yes")) {
            $0.contains("\(root)/shop is not restored") && $0.contains("--as shop.VOLUME")
        }
        try await expectEqual(shell("cat /shop/row /uploads/photo"), "newer\nphoto\n")

        try await onHost("rm -r shop")
        try await succeed("backups restore shop --as copy")
        try await expectEqual(onHost("ls"), "private\nsettings\n")
        try await succeed("rm copy")
        try await succeed("backups restore shop --undo --yes")
        try await expectEqual(shell("cat /shop/row"), "newer\n")

        try await succeed("stop shop")
        try await onHost("rm -r shop; : > settings")
        try await succeed("backups restore shop --yes")
        // A stopped service keeps its place in backups.
        try await succeed("backups run")
        try await onHost("rm -r shop")
        try await succeed("backups restore shop --yes")
        try await succeed("start shop")
        try await expectData()

        try await onHost("mv shop/uploads moved; ln -s ../private shop/uploads")
        try await node.refuses("backups", "run", "shop", saying: "symbolic link")
        try await node.refuses("backups", "restore", "shop", "--yes", saying: "symbolic link")
        try await expectEqual(onHost("rm shop/uploads; mv moved shop/uploads; ls private"), "key\n")
    }

    func outgrowTheLimit(upgradingTo image: String) async throws {
        try await shell("truncate -s 11G /shop/film")
        let partial = try await node.run("backups", "run")
        #expect(partial.status == 11 && partial.errors.contains("--host-path \(node.name):\(root)/shop"), "\(partial)")
        let id = String(try #require(partial.errors.firstMatch(of: /backup (\w+) is partial/)).1)
        try await expectValue(node.sctl("backups", "list", id)) { $0.contains(/partial +[0-9.]+ \w?B +copy *\n/) }
        try await expectValue(node.sctl("alerts", "list")) { $0.contains("\(root)/shop") }

        try await expectValue(deploy(image)) { $0.contains("Made backup") }
        try await node.refuses("rollback", "shop", "--with-data", "--yes", saying: "would run on newer data")
        try await onHost("mv shop large")
        try await node.refuses("backups", "restore", "shop", "--at", id, "--yes", saying: "this backup has none")
        try await onHost("rm -r shop; mv large shop")

        try await deploy(image, excluding: "/shop/cache, /shop/film")
        try await node.sctl("backups", "run")
        try await expectValue(node.sctl("alerts", "list")) { !$0.contains("backup") }
    }
}
