import Glibc
import StellarTestKit
import Testing

/// Tests the daemon with a full disk, a corrupt database, and a database from another version.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(30))
)
struct DataDirectoryTests {
    @Test func fullDiskIsReportedWithoutDataLoss() async throws {
        try await TestHost.with(start: false) { host in
            try await MemoryDisk.with(at: "\(host.directory)/disk", kibibytes: 4096) { disk in
                let image = try await host.push("busybox", .busybox())
                host.flags = ["--data-dir", disk.path]
                try await host.start()
                let kept = try host.file("kept.json", shellApp("kept", image, "sleep 1000"))
                let next = try host.file("next.json", shellApp("next", image, "sleep 1000"))
                try await host.sctl("apps", "create", "-f", kept)
                let pid = try await host.pid("kept.main.0")

                try disk.fill()
                let create = try await host.run("apps", "create", "-f", next)
                #expect(create.status != 0)
                #expect(create.errors.lowercased().contains("no space left on"), "\(create.errors)")
                #expect(create.errors.contains(disk.path), "\(create.errors)")
                // Reads work, and containers keep running.
                try await expectValue(host.sctl("apps", "list")) { $0.contains("kept") }
                try await expectEqual(host.pid("kept.main.0"), pid)
                #expect(!pid.isEmpty)

                // A restart on the full disk loses nothing that was accepted before.
                await host.stop()
                // Also fill the reserve, and the space that the daemon freed when it stopped.
                try await ChildProcess.check("rm", ["\(disk.path)/.reserve"])
                try disk.fill()
                try await host.start()
                try await expectValue(host.sctl("apps", "list")) { $0.contains("kept") }
                disk.free()
                try await eventually("the app is known") {
                    try await host.runs("kept")
                }
                try await expectEqual(host.pid("kept.main.0"), pid)
                try await host.sctl("apps", "create", "-f", next)
                try await host.sctl("apps", "delete", "next")
                try await host.sctl("apps", "delete", "kept")
                await expectEqual(host.stop(), 0)
            }
        }
    }

    /// Otherwise the daemon would consider none of the apps its own, and would stop their containers.
    @Test func anotherNodesDataDirectoryIsRejected() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("stays", image, "sleep 1000")))
            let pid = try await host.pid("stays.main.0")
            await host.stop()
            let refusal = try await host.refusal(host.flags + ["--node-name", "renamed"])
            #expect(refusal.status != 0 && refusal.message.contains("--node-name"), "\(refusal.message)")
            try await host.start()
            try await expectEqual(host.pid("stays.main.0"), pid)
            #expect(!pid.isEmpty)
            try await host.sctl("apps", "delete", "stays")
        }
    }

    @Test func corruptDatabaseIsReportedAndLeftUnchanged() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("back", image, "sleep 1000")))
            let pid = try await host.pid("back.main.0")
            await host.stop()
            let path = "\(host.dataDirectory)/stellar.db"
            let sound = try TestHost.bytes(of: path)

            // The header, and a page in the middle.
            for range in [0..<100, 4096..<4196] {
                var damaged = sound
                for index in range { damaged[index] = 0xA5 }
                try TemporaryDirectory.write(damaged, to: path)
                let refusal = try await host.refusal([])
                #expect(refusal.status == 65)
                #expect(
                    refusal.message.contains("stellar: ") && refusal.message.contains("\(path) is damaged"),
                    "\(refusal.message)"
                )
                #expect(refusal.message.contains("restore"), "\(refusal.message)")
                try expectEqual(TestHost.bytes(of: path), damaged)
            }
            // A restored copy works.
            try TemporaryDirectory.write(sound, to: path)
            try await host.start()
            try await eventually("the app is known") {
                try await host.runs("back")
            }
            try await expectEqual(host.pid("back.main.0"), pid)
            #expect(!pid.isEmpty)
            try await host.sctl("apps", "delete", "back")
        }
    }

    @Test func olderDatabaseIsRejectedAndLeftUnchanged() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let app = """
                {"name": "old", "services": [{"name": "main", "image": "\(image)", "volumes": ["data:/data"],
                 "stop_grace_period": "1ms", "process": {"args": ["sleep", "1000"]}}]}
                """
            try await host.sctl("apps", "create", "-f", host.file("old.json", app))
            try await host.sctl("exec", "old.main", "--", "sh", "-c", "echo kept > /data/file")
            let pid = try await host.pid("old.main.0")
            try await requireEqual(host.stop(), 0)
            let path = "\(host.dataDirectory)/stellar.db"
            let current = try TestHost.bytes(of: path)

            // The last format before 0.6, with a write that is only in the write-ahead log, as after a crash.
            unlink(path)
            let statements = [
                ".dbconfig no_ckpt_on_close on", "PRAGMA journal_mode=WAL",
                "CREATE TABLE buckets (bucket TEXT, key TEXT, value BLOB, PRIMARY KEY (bucket, key)) WITHOUT ROWID",
                "PRAGMA user_version=6", "PRAGMA wal_checkpoint", "INSERT INTO buckets VALUES ('b', 'k', x'01')",
            ]
            try await ChildProcess.check("sqlite3", [path] + statements)
            // The daemon creates this file before its first change to the host.
            unlink("\(host.dataDirectory)/lock")
            func files() async throws -> String {
                let describe = ["-printf", "%p %m %T@\\n", "-type", "f", "-exec", "sha256sum", "{}", "+"]
                return try await ChildProcess.check("find", [host.dataDirectory] + describe)
            }
            let before = try await files()
            #expect(before.contains("stellar.db-wal") && before.contains("/file "), "\(before)")

            let refusal = try await host.refusal([])
            #expect(refusal.status == 78)
            for part in [path, "earlier version", "format 6", "Nothing was changed", "Docs/Guides/Upgrading.md"] {
                #expect(refusal.message.contains(part), "\(refusal.message)")
            }
            try await expectEqual(files(), before)
            try await expectEqual(host.pid("old.main.0"), pid)
            #expect(!pid.isEmpty)

            for suffix in ["-wal", "-shm"] { unlink(path + suffix) }
            try TemporaryDirectory.write(current, to: path)
            try await host.start()
            try await host.sctl("apps", "delete", "old")
        }
    }

    @Test func newerDatabaseIsRejected() async throws {
        try await TestHost.with { host in
            // Even a daemon that has just become ready shuts down cleanly, and leaves no write-ahead log.
            try await requireEqual(host.stop(), 0)
            let path = "\(host.dataDirectory)/stellar.db"
            var bytes = try TestHost.bytes(of: path)
            // PRAGMA user_version: four big-endian bytes at offset 60 (sqlite.org/fileformat2.html, 1.3).
            bytes[63] = 99
            try TemporaryDirectory.write(bytes, to: path)
            let refusal = try await host.refusal([])
            #expect(refusal.status == 78)
            for part in [path, "format 99", "Nothing was changed", "Reinstall the newer version"] {
                #expect(refusal.message.contains(part), "\(refusal.message)")
            }
            try expectEqual(TestHost.bytes(of: path), bytes)
        }
    }
}
