import StellarAPI
import StellarCore
import StellarPlanning
import StellarStore
import StellarSystem
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct AppFilesTests {
    private func content(_ version: UInt8) -> [UInt8] { FileTree.file(mode: 0o644, bytes: [version]).encoded }
    private func digest(_ version: UInt8) -> String { FileTree.digest(of: content(version)) }

    private func app(_ name: String = "demo", with content: ServiceFile.Content) -> App {
        var service = Service.sample("web")
        service.node = "n1"
        service.files = [ServiceFile(content, destination: "/etc/x")]
        return App(name: name, services: [service])
    }

    private func deploy(_ version: UInt8, on nodes: FakeNodes) async throws {
        let command = AppCommand.deploy(app(with: .digest(digest(version))))
        try await nodes["n1"].apps.commands.run(command, files: [digest(version): content(version)]) { _ in }
    }

    @Test func deployCannotUseFileContentOfAnotherApp() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            try await deploy(1, on: nodes)
            try await node.apps.create(app(with: .digest(digest(1)))) { _ in }
            #expect(node.store.keys(in: Tables.files).count == 1)
            let foreign = await #expect(throws: AppError.self) {
                try await node.apps.create(app("other", with: .digest(digest(1)))) { _ in }
            }
            #expect(foreign?.message.contains("no stored content matches this digest") == true)
            let unresolved = await #expect(throws: AppError.self) {
                try await node.apps.create(app(with: .source("/etc/shadow"))) { _ in }
            }
            #expect(unresolved?.code == .invalidArgument)
        }
    }

    @Test func aNodeWaitsForContentThatMatchesTheDigest() async throws {
        try await FakeNodes.with { nodes in
            let store = try nodes["n2"].store
            let forged = StoredFile(digest: digest(1), bytes: content(2)[...])
            try await store.write([Tables.files.put(forged, at: NestedKey("demo", "0"))])
            let file = ServiceFile(.digest(digest(1)), destination: "/etc/x")
            async let tree = store.content(of: file, app: "demo", clock: .system)
            let real = StoredFile(digest: digest(1), bytes: content(1)[...])
            try await store.write([Tables.files.put(real, at: NestedKey("demo", "1"))])
            try await expectEqual(tree.encoded, content(1))
        }
    }

    @Test func contentIsCollectedOnlyAfterAnHourWithoutUseOrPartition() async throws {
        try await FakeNodes.with { nodes in
            let store = try nodes["n1"].store
            for version in 0...UInt8(AppHistory.limit) { try await deploy(version, on: nodes) }
            let oldest = store.rows(in: Tables.files).filter { $0.value.digest == digest(0) }.map(\.entry.key)
            let collector = FileCollector()
            let start = ContinuousClock.now
            func expired(hour: Int, absent: [String] = []) -> [StoreKey] {
                collector.expired(
                    in: Partitioned(store: store, absentMembers: absent),
                    now: start + .seconds(hour * 3600)
                )
            }
            #expect(expired(hour: 0).isEmpty && expired(hour: 1, absent: ["n2"]).isEmpty && expired(hour: 2).isEmpty)
            #expect(expired(hour: 3) == oldest && oldest.count == 1)

            // Another node deletes the content while a deploy uses it again.
            try await deploy(0, on: nodes)
            try await store.write(oldest.map { StoreChange($0, nil) })
            #expect(store.fileTree(digest: digest(0), app: "demo") != nil)

            try await nodes["n1"].apps.delete("demo") { _ in }
            try await store.write(store.keys(in: Tables.rollouts).map(Tables.rollouts.delete))
            _ = expired(hour: 4)
            #expect(expired(hour: 5).count == store.keys(in: Tables.files).count)
        }
    }
}

/// A store that reports some nodes as absent.
private struct Partitioned: StoreBackend {
    let store: any StoreBackend
    let absentMembers: [String]
    let hasSynced = true
    let hasExchanged = true
    let hasUnsavedEntries = false
    var node: String { store.node }
    var received: any StoreBackend { self }

    func entry(_ bucket: String, _ key: String) -> StoreEntry? { store.entry(bucket, key) }
    func entries(_ bucket: String, prefix: String) -> [StoreEntry] { store.entries(bucket, prefix: prefix) }
    func changes(in bucket: String) -> StoreFeed { store.changes(in: bucket) }
    func take(_: [StoreEntry]) {}
    func forget(_: String) {}
    func seen() -> [String: StoreStamp] { [:] }
    func hasWrites(of origin: String, upTo stamp: StoreStamp) -> Bool { true }
    func sync(with names: [String]) {}
    func waitConverged(_: StoreStamp, within _: Duration) -> [StoreConvergence] { [] }

    func write(
        _: [StoreChange],
        durability _: Database.Durability,
        alongside _: (@Sendable (Connection) throws -> Void)?
    ) -> [StoreEntry] { [] }
}
