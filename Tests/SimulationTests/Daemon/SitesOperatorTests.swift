import StellarTestKit
import Testing

@testable import StellarSimulator

/// Sequences at sites that a few random seeds would miss. The model checks each step, and in the end every site comes back.
@Suite(.tags(.full))
struct SitesOperatorTests {
    private static let upgrade = SiteAction.deploy([.schema, .webImage])

    @Test(arguments: [nil, "data"]) func anOfflineSiteIsNotRestoredElsewhere(volume: String?) async throws {
        try await check([.disconnect("paris", .link), .restore("paris", .backup(id: nil, volume: volume))])
    }

    @Test(arguments: [[], [SiteAction.backUp]])
    func aSecondClusterRestoreBringsBackASiteThatWasStillWaiting(between: [SiteAction]) async throws {
        try await check([.restoreCluster(at: nil)] + between + [.restoreCluster(at: "paris")])
    }

    @Test(arguments: [nil, "paris"]) func aClusterRestoreKeepsEachSiteForItsOwnNodes(first: String?) async throws {
        try await check([
            Self.upgrade, .backUp, .restoreCluster(at: first), .backUp, .rebuild("berlin"), .rollBack("berlin"),
        ])
    }

    @Test(arguments: SimulatedTill.allCases) func aRollbackAfterARestoreGoesFurtherBack(
        till: SimulatedTill
    ) async throws {
        try await check(
            [Self.upgrade, Self.upgrade, .restore("paris", .beforeDeploy), .rollBack("paris"), .redeploy("paris")],
            till: till
        )
    }

    @Test(arguments: SimulatedTill.allCases) func anOfflineSiteIsBackedUpBeforeItMigrates(
        till: SimulatedTill
    ) async throws {
        try await check(
            [
                .disconnect("paris", .link), Self.upgrade, .deploy([.schema]), .reconnect("paris"),
                .restore("paris", .beforeDeploy),
            ],
            till: till
        )
    }

    @Test func aFailedBackupEndsTheDeployOfAReturningSite() async throws {
        try await check([
            .disconnect("paris", .link), Self.upgrade, .reconnect("paris", .storageDown), .redeploy("paris"),
        ])
    }

    @Test func aWaitingSecretSurvivesAReleaseThatFails() async throws {
        try await check([
            .disconnect("paris", .link), .setSecret("paris"), .deploy([], broken: ["paris": .server]),
            .reconnect("paris"), .redeploy("paris"),
        ])
    }

    @Test func aWaitingSecretSurvivesADeployThatStops() async throws {
        try await check(
            [
                .disconnect("paris", .link), .setSecret("paris"),
                .deploy([.schema, .databaseImage], broken: ["paris": .migration]), .reconnect("paris"),
                .redeploy("paris"),
            ],
            till: .job
        )
    }

    @Test func aRollbackAsksIfOnlyTheCommandOfAMigrationHasChanged() async throws {
        try await check([.deploy([.schema]), .rollBack("paris")])
    }

    @Test(arguments: SimulatedTill.allCases) func aNewSecretRunsNoOldMigration(till: SimulatedTill) async throws {
        try await check(
            [
                .deploy([.schema], broken: ["paris": .server]), .setSecret("paris"), .rollBack("berlin"),
                .setSecret("berlin"),
            ],
            till: till
        )
    }

    @Test func anUndoReturnsAllOfTheDataOrIsRefused() async throws {
        try await check([.setSecret("berlin"), .restoreOnSpareNode("berlin"), .restore("berlin", .undo)])
    }

    private func check(_ script: [SiteAction], till: SimulatedTill = .step) async throws {
        let violations = try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            SitesOperator(cluster, seed: 1, till: till, script: script).run()
            return cluster.ledger.violations.map(\.description)
        }
        for violation in violations { Issue.record("\(violation)") }
    }
}
