import FoundationEssentials
import StellarTestKit
import Testing

/// PostgreSQL keeps every acknowledged row through deploys, drains, and the loss of disks and nodes.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .postgres),
    .timeLimit(.minutes(20))
)
struct DatabaseTests {
    private typealias Node = StellarCluster.Node
    private let volume = DatabaseLab.volume

    // MARK: Deploys and drains

    @Test func deploysAndDrainsLoseNoRows() async throws {
        try await DatabaseLab.with { lab in
            try await lab.cluster.form()
            try await drainWithOnlyTheImagesVolume(lab)
            try await renameTheVolumeAndTheService(lab)
            try await deployToANodeWithAnOlderCopy(lab)
            try await moveASharedVolume(lab)
        }
    }

    private func drainWithOnlyTheImagesVolume(_ lab: DatabaseLab) async throws {
        let deploy = try await lab.cluster.nodes[0].run("apps", "create", "-f", lab.file())
        try #require(deploy.status == 0 && (deploy.output + deploy.errors).contains("naming"), "\(deploy)")
        let home = try await lab.createTable()
        let (other, _) = lab.others(than: home)
        try await lab.write("before the drain")
        let drain = try await other.run("node", "drain", home.name)
        #expect(drain.status != 0 && (drain.output + drain.errors).contains("shop.db.0"), "\(drain)")
        try await lab.verify("after a drain", on: home)
        try await other.sctl("node", "drain", home.name, "--with-volumes")
        try await expectValue(lab.verify("after a drain with volumes")) { $0 !== home }
        try await other.sctl("node", "uncordon", home.name)
    }

    private func renameTheVolumeAndTheService(_ lab: DatabaseLab) async throws {
        let node = lab.cluster.nodes[0]
        let old = "shop.db.0._var_lib_postgresql_data"
        try await node.refuses("apps", "create", "-f", lab.file(volume), saying: "volumes rename \(old) shop.data")
        try await node.sctl("apps", "stop", "shop.db")
        try await node.sctl("volumes", "rename", old, "shop.data")
        try await node.sctl("apps", "create", "-f", lab.file(volume))
        try await node.sctl("apps", "start", "shop.db")
        let home = try await lab.verify("after naming the image's volume")

        let renamed = volume.replacing("data:", with: "pg:")
        try await node.refuses("apps", "create", "-f", lab.file(renamed), saying: "volumes rename shop.data shop.pg")
        let subpath =
            #""volumes": [{"name": "data", "destination": "\#(PostgresImage.dataDirectory)", "subpath": "pg"}]"#
        try await node.refuses("apps", "create", "-f", lab.file(subpath), saying: "--allow empty-volumes")
        try await node.sctl("apps", "create", "-f", lab.file(volume, service: "db2"))
        try await node.sctl("volumes", "prune", "--yes")
        try await lab.verify("after renaming the service", on: home)
    }

    private func deployToANodeWithAnOlderCopy(_ lab: DatabaseLab) async throws {
        func file(on node: Node) throws -> String { try lab.file(volume, #""node": "\#(node.name)""#) }
        let first = try #require(try await lab.databases().first).node
        let (second, driver) = lab.others(than: first)
        try await driver.sctl("apps", "create", "-f", file(on: first))
        try await lab.write("before the copy")
        try await driver.sctl("volumes", "copy", "shop.db", "--to", second.name)
        try await lab.write("after the copy")
        try await second.refuses("apps", "create", "-f", file(on: second), saying: "volumes move")
        try await lab.verify("after a deploy to the node of a copy", on: first)

        try await driver.sctl("volumes", "move", "shop.db", "--to", second.name)
        try await driver.sctl("apps", "create", "-f", file(on: second))
        try await driver.sctl("volumes", "copy", "shop.db", "--to", first.name)
        try await lab.write("after the second copy")
        try await first.refuses("apps", "rollback", "shop", saying: "volumes move")
        try await lab.verify("after a rollback to the node of a copy", on: second)
    }

    private func moveASharedVolume(_ lab: DatabaseLab) async throws {
        let home = try #require(try await lab.databases().first).node
        let (target, driver) = lab.others(than: home)
        let reader = """
            {"name": "reader", "image": "\(lab.image)", \(volume), "stop_grace_period": "1ms",
             "process": {"args": ["sleep", "1000"]}}
            """
        try await driver.sctl("apps", "create", "-f", lab.file(volume, other: reader))
        try await expectValue(home.running()) { $0.contains("shop.reader.0") }
        try await driver.sctl("volumes", "move", "shop.reader", "--to", target.name)
        try await lab.verify("after moving another service of the volume", on: target)
        try await expectEmpty(home.running())
        let path = "\(PostgresImage.dataDirectory)/note"
        try await driver.sctl("exec", "shop.db", "--", "sh", "-c", "echo shared > \(path)")
        try await expectEqual(target.exec("shop.reader.0", "cat", path).output, "shared\n")
    }

    // MARK: Disks and nodes

    @Test(.requires(.loop)) func onlyPromoteLosesRowsWhenDisksAndNodesFail() async throws {
        try await DatabaseLab.with(declaresVolume: false) { lab in
            let small = lab.cluster.nodes[0]
            let disk = "truncate -s 256M $0.img; mkfs.ext4 -q -m 0 $0.img; mkdir -m 700 $0; mount -o loop $0.img $0"
            try await ChildProcess.check("sh", ["-ec", disk, small.dataDirectory])
            try await lab.cluster.form()
            let (second, third) = lab.others(than: small)
            try await addAVolumeToARenumberedReplica(lab, on: small)
            try await moveOffAFullDisk(lab, from: small, to: second)
            try await bootWithoutTheDataDisk(lab, home: second, spare: third)
            try await promoteAStandbyCopy(lab, home: second)
            try await reinstallTheNode(lab, home: second, spare: third)
        }
    }

    private func addAVolumeToARenumberedReplica(_ lab: DatabaseLab, on node: Node) async throws {
        let placed = #""node": "\#(node.name)""#
        for version in 1...2 {
            let command = "trap exit INT; sleep 100\(version) & wait"
            try await node.sctl("apps", "create", "-f", lab.file(placed, command: command, order: "start_first"))
        }
        try await requireEqual(lab.databases().map(\.id), ["shop.db.1"])
        try await node.sctl("apps", "create", "-f", lab.file(placed, volume))
        _ = try await lab.createTable()
        try await lab.write("before the stop")
        try await node.sctl("apps", "stop", "shop")
        try await node.sctl("apps", "start", "shop")
        try await lab.verify("after a stop and a start", on: node)
        try await node.sctl("apps", "create", "-f", lab.file(volume))
    }

    private func moveOffAFullDisk(_ lab: DatabaseLab, from full: Node, to target: Node) async throws {
        let filler = "\(full.dataDirectory)/filler"
        let fill =
            "fallocate -l $(($(df -B1 --output=avail $0 | tail -n 1) - 1000000)) $1; sync -f $0; cat /dev/zero >> $1"
        let filled = try await ChildProcess.run("sh", ["-c", fill, full.dataDirectory, filler])
        try #require(filled.errors.contains("No space left"), "\(filled)")
        try await target.sctl("volumes", "move", "shop.db", "--to", target.name)
        try await lab.verify("after a move off a full disk", on: target)
        try FileManager.default.removeItem(atPath: filler)
    }

    private func bootWithoutTheDataDisk(_ lab: DatabaseLab, home: Node, spare: Node) async throws {
        try await spare.sctl("volumes", "copy", "shop.db", "--to", spare.name)
        try await lab.write("after the copy")
        let volumes = "\(home.dataDirectory)/volumes"
        try await home.losePower()
        try await ChildProcess.check("sh", ["-ec", "mv $0 $0.disk; mkdir $0", volumes])
        try await home.boot()
        try await lab.cluster.seeEachOther()
        try await lab.expectWaiting(because: "missing from the disk", askedOn: spare)
        try await spare.refuses("volumes", "copy", "shop.db", "--to", spare.name, saying: "missing from the disk")
        try await ChildProcess.check("mount", ["--bind", "\(volumes).disk", volumes])
        try await lab.verify("after mounting the disk", on: home)
        try await home.sctl("apps", "create", "-f", lab.file(volume, #""standby": {"start_alone_after": "20s"}"#))
        // The mount does not survive the next loss of power.
        try await home.losePower()
        try await ChildProcess.check("sh", ["-ec", "rm -r $0; mv $0.disk $0", volumes])
        try await bootWithoutTheOthers(lab, home: home)
        try await lab.cluster.seeEachOther()
        try await lab.verify("after the other nodes came back", on: home)
    }

    /// The database waits, because it has a copy, but only for as long as its file says.
    private func bootWithoutTheOthers(_ lab: DatabaseLab, home: Node) async throws {
        try await lab.cluster.split([lab.cluster.nodes.filter { $0 !== home }])
        try await home.boot()
        try await eventually("why names the setting", every: .milliseconds(300)) {
            try await home.run("why", "shop.db").output.contains("standby.start_alone_after")
        }
        try await lab.verify("after a reboot without the other nodes", on: home)
        // Otherwise the node that happens to return first would get a copy.
        try await home.sctl("apps", "create", "-f", lab.file(volume))
        try await lab.cluster.heal()
    }

    private func promoteAStandbyCopy(_ lab: DatabaseLab, home: Node) async throws {
        let (driver, standby) = lab.others(than: home)
        try await driver.sctl("apps", "create", "-f", lab.file(volume, #""standby": {"copies": 1, "every": "10s"}"#))
        // The second update starts after the first has ended, so it has all rows from before that.
        let copied = try await rowsBeforeNextUpdate(lab, on: standby)
        _ = try await rowsBeforeNextUpdate(lab, on: standby)
        try await lab.write("after the standby update")
        try await home.losePower()
        for node in [driver, standby] { try await node.sees([(home, "dead")]) }
        try await lab.expectWaiting(because: "volumes promote", askedOn: driver)
        let beforePromotion = lab.acknowledged()
        try await promote(lab, on: standby, keeping: copied)

        // The old primary has rows that the new one lacks. Nothing may overwrite them.
        try await home.boot()
        try await lab.cluster.seeEachOther()
        for verb in ["copy", "move"] {
            try await driver.refuses("volumes", verb, "shop.db", "--to", home.name, saying: "volumes export")
        }
        try await lab.verify("after the old primary came back", on: standby)
        try await driver.sctl("apps", "create", "-f", lab.file(volume))
        try await driver.sctl("apps", "stop", "shop")
        try await promote(lab, on: home, keeping: beforePromotion, isStopped: true)
        try await driver.sctl("volumes", "delete", "shop.data", "--node", standby.name)
    }

    private func reinstallTheNode(_ lab: DatabaseLab, home: Node, spare: Node) async throws {
        let copied = lab.acknowledged().subtracting(lab.abandoned)
        try await spare.sctl("volumes", "copy", "shop.db", "--to", spare.name)
        try await home.losePower()
        TemporaryDirectory.remove(home.dataDirectory)
        try await home.boot()
        try await home.join(approvedBy: spare)
        try await lab.cluster.seeEachOther()
        try await lab.expectWaiting(because: "missing from the disk", askedOn: spare)
        try await home.refuses("volumes", "copy", "shop.db", "--to", spare.name, saying: "missing from the disk")

        // Forgetting the node does not choose between the copy and an empty volume.
        await home.stop()
        try await eventually("the node is forgotten", every: .milliseconds(300)) {
            try await spare.sctl("node", "remove", "--gone", "--move-apps", home.name)
        }
        try await lab.expectWaiting(because: "volumes promote", askedOn: spare)
        try await promote(lab, on: spare, keeping: copied)
    }

    /// Waits until a node's copy changes.
    ///
    /// - Returns: rows that were acknowledged before it changed.
    private func rowsBeforeNextUpdate(_ lab: DatabaseLab, on node: Node) async throws -> Set<Substring> {
        let path = "\(node.dataDirectory)/volumes/shop.data/volume.json"
        var rows = lab.acknowledged()
        let old = FileManager.default.contents(atPath: path)
        return try await eventually("the copy on \(node.name) is updated", every: .milliseconds(200)) {
            let latest = lab.acknowledged()
            guard FileManager.default.contents(atPath: path) ?? old == old else { return rows }
            rows = latest
            return nil
        }
    }

    /// Promotes a node's data, which needs a confirmation, and checks that the database has `rows` and all that follow.
    private func promote(
        _ lab: DatabaseLab,
        on node: Node,
        keeping rows: Set<Substring>,
        isStopped: Bool = false
    ) async throws {
        try #require(!rows.isEmpty)
        lab.abandoned = lab.acknowledged().subtracting(rows)
        try await node.refuses("volumes", "promote", "shop.db", "--node", node.name, saying: "can lose data")
        try await requireEqual(lab.databases().count, 0)
        try await node.sctl("volumes", "promote", "shop.db", "--node", node.name, "--yes")
        if isStopped { try await node.sctl("apps", "start", "shop") }
        try await lab.verify("after promoting \(node.name)", on: node)
    }
}
