import FoundationEssentials
import Glibc
import Logging
import StellarCore
import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import StellarRuntime

/// Objects that a crash, or a user of `ctr`, leaves in the namespace, on a real containerd.
@Suite(.requires(.root, .containerd, .busybox), .serialized, .timeLimit(.minutes(5)))
struct SweepTests {
    @Test(arguments: ["io.containerd.runc.v2", "io.containerd.runtime.v1.linux"])
    func tasksWithoutAContainerAreRemoved(runtimeName: String) async throws {
        try await Workshop.with { shop in
            for (id, keepsSnapshot) in [("a.marked.0", true), ("b.bundle.0", false), ("c.kept.0", true)] {
                try await shop.runtime.create(shop.specification(id, "exec sleep 1000") { $0.runtime = runtimeName })
                try await shop.runtime.start(id, log: shop.log(id))
                guard id != "c.kept.0" else { continue }
                // `ctr` refuses this for a container that runs; its API does not.
                try await shop.deleteRecord(id)
                if !keepsSnapshot { try await shop.containerd.ctr("snapshots", "rm", id) }
            }
            try await expectEqual(shop.containerd.ctr("tasks", "ls", "-q").split(separator: "\n").count, 3)
            let removed = try await shop.runtime.sweep(keeping: ["c.kept.0"])
            #expect(removed.contains("task a.marked.0 without a container"))
            #expect(removed.contains("task b.bundle.0 without a container"))
            try await expectEqual(shop.containerd.ctr("tasks", "ls", "-q"), "c.kept.0\n")
            try await expectEqual(shop.runtime.owned().snapshots.map(\.container), ["c.kept.0"])
            try await expectEqual(shop.runtime.sweep(keeping: ["c.kept.0"]), [])
            try await expectEqual(shop.runtime.sweep(keeping: []), ["container c.kept.0"])
        }
    }

    /// Two processes with a shim's command line, like those that a containerd crash leaves behind.
    @Test func orphanedShimIsStopped() async throws {
        try await Workshop.with { shop in
            let arguments = ["-namespace", shop.containerd.namespace, "-address", shop.containerd.address, "-id"]
            let bundle = "\(shop.folder)/bundle"
            try FileManager.default.createDirectory(atPath: bundle, withIntermediateDirectories: true)
            func shim(_ id: String, annotation: String) throws -> BackgroundProcess {
                let specification = #"{"ociVersion":"1.0.2","annotations":{"stellar.io/container":"\#(annotation)"}}"#
                let folder = "\(bundle)/\(id)"
                try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
                try TemporaryDirectory.write(specification.utf8, to: "\(folder)/config.json")
                let script = #"cd "$1"; shift; exec -a containerd-shim-runc-v2 sh -c 'read line' "$@""#
                let held = "exec 9<> \(folder)/fifo; exec 0<&9; " + script
                try #require(mkfifo("\(folder)/fifo", 0o600) == 0)
                return try BackgroundProcess(
                    "bash",
                    ["-c", held, "bash", folder] + arguments + [id],
                    log: "\(shop.folder)/shim.log"
                )
            }
            let ours = try shim("demo.web.0", annotation: "demo.web.0")
            let theirs = try shim("other.web.0", annotation: "")
            try await eventually("both have the name of a shim", within: .seconds(60)) {
                let names = [ours, theirs].map { process in
                    ProcFile.commandLine(of: process.pid)?.first?.hasPrefix("containerd-shim-runc-v2")
                }
                return names == [true, true]
            }
            try await shop.runtime.waitForPendingWork()
            try await expectOrder(eventually("it ends", within: .seconds(60)) { ours.status }, >=, 128)
            #expect(theirs.status == nil)
        }
    }

    /// The shim keeps the ID of its first container.
    @Test func aSharedShimOutlivesItsFirstContainer() async throws {
        try await Workshop.with { shop in
            let group = "--annotation=io.containerd.runc.v2.group=shared"
            for id in ["first", "second"] {
                try await shop.containerd.ctr("run", "-d", group, shop.image, id, "sleep", "1000")
            }
            try await shop.containerd.ctr("tasks", "rm", "--force", "first")
            let shims = try await shop.runtime.shims()
            #expect(shims.map(\.container) == ["first"])
            try await shop.runtime.waitForPendingWork()
            try await expectNil(shop.runtime.stop("first"))
            try await expectEqual(shop.runtime.shims(), shims)
            try await expectValue(shop.containerd.ctr("tasks", "ls")) { $0.contains("RUNNING") }
        }
    }

    /// Other containers' bundles name other sockets.
    @Test func aShimOfOneContainerIsNotShared() async throws {
        try await Workshop.with { shop in
            for id in ["first", "second"] {
                try await shop.containerd.ctr("run", "-d", shop.image, id, "sleep", "1000")
            }
            try await expectEqual(shop.runtime.shims().map { $0.isShared() }, [false, false])
        }
    }

    @Test func otherClientsObjectsAreKeptAndLoggedOnce() async throws {
        try await Workshop.with { shop in
            try await shop.containerd.ctr("run", "-d", shop.image, "theirs", "sleep", "1000")
            try await shop.containerd.ctr("run", "-d", shop.image, "bare", "sleep", "1000")
            try await shop.deleteRecord("bare")
            let lines = LogLines()
            let runtime = ContainerRuntime(
                address: shop.containerd.address,
                namespace: shop.containerd.namespace,
                logger: Logger(label: "test") { _ in lines }
            )
            try await expectEqual(runtime.sweep(keeping: []), [])
            await runtime.close()
            let tasks = try await shop.containerd.ctr("tasks", "ls", "-q").split(separator: "\n")
            #expect(Set(tasks) == ["theirs", "bare"])
            let lists = lines.all.filter { $0.hasPrefix("ignoring ") }
            #expect(lists.count == 2)
            #expect(lists.contains { $0.contains("theirs") } && lists.contains { $0.contains("task bare") }, "\(lists)")
        }
    }
}

/// A log handler that keeps the lines for a test.
private final class LogLines: LogHandler {
    private let lines = Mutex<[String]>([])

    var all: [String] { lines.withLock { $0 } }
    var logLevel: Logger.Level {
        get { .debug }
        set {}
    }
    var metadata: Logger.Metadata {
        get { [:] }
        set {}
    }

    subscript(metadataKey key: String) -> Logger.MetadataValue? {
        get { nil }
        set {}
    }

    func log(event: LogEvent) {
        lines.withLock { $0.append("\(event.message) \(event.metadata ?? [:])") }
    }
}
