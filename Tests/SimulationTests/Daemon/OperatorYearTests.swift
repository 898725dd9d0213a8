import Testing

@testable import StellarSimulator

/// Sequences that a few random years would miss.
@Suite struct OperatorYearTests {
    @Test func undoingTheRestoreOfARemovedAppReturnsItsSecret() async throws {
        let found = try await violations(of: [
            .rotateSecret, .remove, .backUp, .restore(.backup(id: nil, volume: nil)), .restore(.undo), .deploy,
        ])
        #expect(found == [])
    }

    @Test func undoingTheRestoreOfADumpedVolumeKeepsALaterSecret() async throws {
        let found = try await violations(of: [
            .restore(.backup(id: nil, volume: "data")), .rotateSecret, .restore(.undo),
        ])
        #expect(found == [])
    }

    @Test func eachUndoTakesBackOneMoreRestore() async throws {
        let latest = OperatorYear.Action.restore(.backup(id: nil, volume: nil))
        let found = try await violations(
            of: [.rotateSecret, .deploy, latest, .rotateSecret, .restore(.backup(id: nil, volume: "data")), latest]
                + [.restore(.backup(id: nil, volume: "media")), latest] + Array(repeating: .restore(.undo), count: 5)
        )
        #expect(found == [])
    }

    @Test func anUnreachableVolumeDoesNotHideTheSavedDatabase() async throws {
        let found = try await violations(of: [.restoreFromPartialBackup(volume: "data")])
        #expect(found == [])
    }

    private func violations(of script: [OperatorYear.Action]) async throws -> [String] {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            cluster.storage = SimulatedStorage()
            for _ in 0..<2 { cluster.add() }
            OperatorYear(cluster, seed: 1, script: script).run()
            return cluster.ledger.violations.map(\.description)
        }
    }
}
