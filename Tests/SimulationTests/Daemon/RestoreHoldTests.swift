import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

@Suite(.tags(.full))
struct RestoreHoldTests {
    @Test func onlyTheRestoreReleasesItsServices() async throws {
        var app = DatabaseCluster.shop()
        var web = Service(name: "web", image: "docker.io/library/web:latest")
        web.dependsOn = ["db": .started]
        web.isGlobal = true
        app.services.append(web)
        try await DatabaseCluster.with(app) { test in
            func step(holding services: Set<String>?, continuing attempt: UInt64?, refusal: String? = nil) {
                test.run(refusal: refusal) { apps in
                    let hold = services.map { RestoreHold(id: 1, source: "shop", services: $0) }
                    let step = RestoreStep(
                        definition: await apps.commands.latest("shop"),
                        hold: hold,
                        continuing: attempt
                    )
                    try await apps.commands.run(.restore("shop", step)) { _ in }
                }
            }
            let before = test.running
            step(holding: ["db", "web"], continuing: nil)
            test.expect(test.running, [])
            test.deploy(DatabaseCluster.shop(), refusal: "has not finished")
            step(holding: nil, continuing: 2, refusal: "newer restore")
            test.wait(120)
            test.expect(test.running, [])
            step(holding: ["web"], continuing: 1)
            test.expect(test.running, ["shop.db.0 on n0"])
            step(holding: nil, continuing: 1)
            test.expect(test.running, before)
        }
    }
}
