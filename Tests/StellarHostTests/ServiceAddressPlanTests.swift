import StellarCore
import StellarNet
import Testing

@testable import StellarDaemon
@testable import StellarHost

struct ServiceAddressPlanTests {
    @Test func startingReplicasGetConnectionsAfterAShortWait() {
        var plan = ServiceAddressPlan()
        let start = ContinuousClock.now
        let entry = ServiceAddressPlan.Entry(
            address: IPv4Address(172, 16, 3, 1),
            targets: [IPv4Address(172, 16, 0, 2)],
            isStopped: false,
            isStarting: true
        )
        let (held, next) = plan.update(["shop.web": entry], now: start)
        #expect(held[0].targets.isEmpty && !held[0].refuses && next == start + ServiceAddressPlan.startLimit)
        #expect(plan.update(["shop.web": entry], now: next ?? start).forwards[0].targets == entry.targets)
    }

    @Test func connectionsWaitForAReplicaOnlyForAWhile() {
        var plan = ServiceAddressPlan()
        let start = ContinuousClock.now
        func refuses(at seconds: Int, replicas: Int = 0, isStopped: Bool = false) -> Bool {
            let targets = Array(repeating: IPv4Address(172, 16, 0, 2), count: replicas)
            let entry = ServiceAddressPlan.Entry(
                address: IPv4Address(172, 16, 3, 1),
                targets: targets,
                isStopped: isStopped
            )
            let (forwards, next) = plan.update(["shop.web": entry], now: start + .seconds(seconds))
            #expect((next != nil) == (targets.isEmpty && !forwards[0].refuses))
            return forwards[0].refuses
        }
        #expect(!refuses(at: 0))
        #expect(!refuses(at: 29))
        #expect(refuses(at: 30))
        #expect(!refuses(at: 40, replicas: 1))
        #expect(!refuses(at: 100))
        #expect(refuses(at: 101, isStopped: true))
        #expect(!refuses(at: 200))
    }
}
