import StellarAPI
import StellarCore
import StellarPlanning
import StellarStore
import StellarSystem
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct SecretTrashTests {
    /// Changes the secrets of the app `demo`, at the times that a test chooses.
    private struct Secrets {
        let store: any StoreBackend

        var current: AppSecrets { AppSecrets(of: "demo", desired: nil, in: store) }
        var value: String? { current.value(of: "pw", version: current.versions["pw"]).map(Self.text) }
        var trash: [String] { current.trash.map { Self.text($0.value) } }

        private static func text(_ value: SecretValue) -> String { String(decoding: value.bytes, as: UTF8.self) }

        func change(_ body: (inout AppSecrets, inout RandomSource) throws -> Void) async throws {
            var (secrets, random) = (current, RandomSource.system)
            try body(&secrets, &random)
            try await store.write(secrets.changes)
        }

        func set(_ text: String, at time: Int64) async throws {
            try await change { try $0.set("pw", to: Array(text.utf8), now: time, random: &$1) }
        }

        func remove(at time: Int64) async throws {
            try await change { try $0.moveToTrash("pw", now: time, random: &$1) }
        }

        func undeleteVolume(deletedAt time: Int64) async throws {
            try await change { _ = try $0.restoreFromTrash(near: time, now: 9000, random: &$1) }
        }
    }

    private func withSecrets(_ body: @escaping @Sendable (Secrets, Orchestrator) async throws -> Void) async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            try await body(Secrets(store: apps.context.store), apps)
        }
    }

    private static let start: Int64 = 1_800_000_000

    @Test func anyRemovedValueCanComeBack() async throws {
        try await withSecrets { secrets, apps in
            for text in ["one", "two", "three"] {
                try await secrets.set(text, at: Self.start)
                try await apps.secrets.delete("pw", of: "demo")
            }
            #expect(secrets.value == nil && secrets.trash == ["three", "two", "one"])
            _ = try await apps.secrets.setFromTrash("pw", of: "demo", item: nil, by: .admin)
            #expect(secrets.value == "three" && secrets.trash == ["two", "one"])
            try await secrets.set("four", at: Self.start)
            let oldest = secrets.current.trash.last?.item
            _ = try await apps.secrets.setFromTrash("pw", of: "demo", item: oldest, by: .admin)
            #expect(secrets.value == "one" && secrets.trash == ["four", "three", "two"])
            let error = await #expect(throws: AppError.self) {
                try await apps.secrets.setFromTrash("pw", of: "demo", item: "1", by: .admin)
            }
            #expect(error?.code == .notFound)
        }
    }

    @Test func onlyAnAdminPurgesAndThenNothingIsLeft() async throws {
        try await withSecrets { secrets, apps in
            func purge(trashOnly: Bool = false, by requester: Requester = .admin) async throws {
                try await apps.secrets.purge(
                    "pw",
                    of: "demo",
                    isTrashOnly: trashOnly,
                    allowsGenerated: false,
                    by: requester
                )
            }
            for isTrashOnly in [true, false] {
                try await secrets.set("old", at: Self.start)
                try await secrets.remove(at: Self.start)
                try await secrets.set("new", at: Self.start)
                let error = await #expect(throws: AppError.self) { try await purge(by: Requester(role: .deploy)) }
                #expect(error?.code == .permissionDenied && secrets.trash == ["old"])
                try await purge(trashOnly: isTrashOnly)
                #expect(secrets.value == (isTrashOnly ? "new" : nil))
                #expect(secrets.store.entries(in: Tables.secretTrash).isEmpty)
            }
            #expect(secrets.store.entries(in: Tables.secretValues).isEmpty)
            await #expect(throws: AppError.self) { try await purge() }
        }
    }

    @Test func aVolumeBringsBackASecretThatWasRemovedLongAfterIt() async throws {
        try await withSecrets { secrets, _ in
            try await secrets.set("one", at: Self.start)
            try await secrets.remove(at: Self.start + 7200)
            try await secrets.undeleteVolume(deletedAt: Self.start + 10)
            #expect(secrets.value == "one")
        }
    }

    @Test func aVolumeDoesNotBringBackAValueThatWasReplacedBeforeIt() async throws {
        try await withSecrets { secrets, _ in
            try await secrets.set("leaked", at: Self.start)
            try await secrets.remove(at: Self.start + 10)
            try await secrets.set("new", at: Self.start + 20)
            try await secrets.undeleteVolume(deletedAt: Self.start + 30)
            #expect(secrets.value == "new")
        }
    }
}
