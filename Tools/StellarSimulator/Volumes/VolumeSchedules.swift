import SeededRandom
import SimulatedGossip
import StellarCore
import StellarPlanning

/// Runs short schedules of commands and faults against an app with volumes.
///
/// A schedule is a few steps in quick succession, so that faults hit commands in flight. Then all faults end, and the cluster must
/// recover. Consecutive schedules share an app, so that its volumes build up copies, diverged data and trash.
struct VolumeSchedules {
    /// How many schedules run before the app is replaced by a new one, whose volumes do not exist yet.
    private static let schedulesPerApp = 5

    private let cluster: ClusterSimulation
    private var random: SplitMix64
    private var app = App(name: "")
    /// The number of schedules that have started.
    private(set) var count = 0

    init(_ cluster: ClusterSimulation, seed: UInt64) {
        self.cluster = cluster
        random = SplitMix64(seed: seed)
    }

    /// Runs one schedule, and checks the invariants afterwards.
    mutating func runNext(on network: SimulatedNetwork) {
        if count.isMultiple(of: Self.schedulesPerApp) {
            if count > 0 { cluster.give(.delete, about: app.name, on: anyNode()) }
            app = newApp("app\(count / Self.schedulesPerApp)")
            if random.oneIn(4) { injectFault() }
            give(.create(app))
            cluster.run(for: .seconds(random.pick([1, 5, 5])))
        }
        count += 1
        for _ in 0..<Int.random(in: 4...8, using: &random) {
            if random.oneIn(3) { injectFault() } else { give(newCommand()) }
            cluster.run(for: .milliseconds(Int.random(in: 0...random.pick([100, 700, 700, 3000]), using: &random)))
        }
        for index in 0..<cluster.count {
            cluster.setDiskFull(false, on: index)
            cluster.mountVolumes(of: index)
            cluster.hosts[index].disk.isFull = false
        }
        cluster.recover(network)
        if cluster.ledger.violations.isEmpty, count.isMultiple(of: Self.schedulesPerApp) {
            cluster.checkStandbyCopies()
        }
    }

    // MARK: Commands

    private mutating func give(_ kind: CommandLedger.Command.Kind) {
        guard let node = cluster.up.randomElement(using: &random) else { return }
        cluster.give(kind, about: app.name, on: node)
    }

    private mutating func newCommand() -> CommandLedger.Command.Kind {
        let known = Set(cluster.volumeLedger.branches.map(\.volume).filter { $0.app == app.name }).sorted()
        let id = known.randomElement(using: &random)
        let volume = id?.description ?? app.name
        // Most commands would be refused for the primary's own node.
        let others = cluster.hosts.indices.filter { index in
            id.flatMap { cluster.hosts[index].disk.volumes[$0] }?.status.role != .primary
        }
        let node = cluster.node(others.isEmpty || random.oneIn(5) ? anyNode() : random.pick(others)).id
        switch Int.random(in: 0..<32, using: &random) {
        case 0..<10: return .move(volume, to: node)
        case 10..<14: return .volume(.copy(volume, to: node))
        case 14..<17: return .volume(.promote(volume, node: random.pick([node, nil])))
        case 17: return .volume(.reset(volume, node: random.pick([node, nil])))
        case 18: return .volume(.delete(volume, node: random.pick([node, nil])))
        case 19: return .volume(.undelete(volume))
        case 20, 21: return .stop
        case 22, 23, 24: return .start
        case 25: return .rollback
        case 26: return random.oneIn(2) ? .delete : .restart
        default:
            app.services[0].process.args = ["\(random.next() % 100)"]
            app.services[0].node = random.oneIn(3) ? node : nil
            return .create(app)
        }
    }

    private mutating func newApp(_ name: String) -> App {
        var database = Service(name: "db", image: "docker.io/library/db:latest")
        database.restart = .always
        database.network = false
        database.update.minHealthyTime = .zero
        database.update.progressDeadline = .seconds(30)
        database.lostAfter = .seconds(2)
        database.volumes = [Volume(name: "data", destination: "/data")]
        if random.oneIn(2) { database.standby = StandbyPolicy(copies: random.pick([1, 1, 2]), every: .seconds(10)) }
        var others: [Service] = []
        switch Int.random(in: 0..<5, using: &random) {
        case 0:
            database.replicas = 2
            database.volumes[0].scope = .replica
        case 1:
            var worker = database
            worker.name = "worker"
            worker.process.args = ["work"]
            worker.volumes.append(Volume(name: "media", destination: "/media"))
            others = [worker]
        case 2:
            database.image = SimulatedHost.imageWithVolume + ":latest"
            if random.oneIn(2) {
                database.volumes = []
                database.standby = nil
            }
        default: break
        }
        return App(name: name, services: [database] + others)
    }

    // MARK: Faults

    private mutating func injectFault() {
        let node = anyNode()
        let host = cluster.hosts[node]
        let fault: String
        switch Int.random(in: 0..<24, using: &random) {
        case 0..<5:
            fault = "is cut off"
            cluster.gossip.network.groups = [node: 1]
        case 5, 6:
            fault = "is cut off for long enough to be declared dead"
            cluster.gossip.network.groups = [node: 1]
            cluster.run(for: .seconds(8))
        case 7, 8:
            fault = "and all others are up and connected"
            cluster.gossip.network.groups = [:]
            for index in 0..<cluster.count { cluster.restart(index) }
        case 9..<14:
            fault = "will crash soon"
            cluster.crashes.append((cluster.scheduler.count + .random(in: 1...600, using: &random), node))
        case 14:
            fault = "is paused"
            cluster.pause(node, for: .seconds(random.pick([1, 4])))
        case 15, 16:
            fault = "has host faults"
            host.faults = HostFaults(failure: 0.03, lie: 0.03, slowness: 0.03, slowest: .seconds(2))
        case 17:
            fault = "has a full disk"
            cluster.setDiskFull(true, on: node)
        case 18:
            fault = "loses a process"
            if let id = host.running.first { cluster.endProcess(id, on: node, status: 1) }
        case 19:
            fault = "reboots, and cannot reach the others"
            cluster.powerOff(node)
            cluster.restart(node)
        case 20:
            fault = "reboots"
            cluster.reboot(node)
        default: fault = loseDisk(of: node)
        }
        cluster.ledger.note("node \(node) \(fault)", at: cluster.time, app: app.name)
    }

    /// - Returns: a description of the fault.
    private mutating func loseDisk(of node: Int) -> String {
        defer { cluster.restart(node) }
        if cluster.hosts[node].unmountedDisk == nil, random.oneIn(3) {
            cluster.unmountVolumes(of: node)
            return "boots with its volumes unmounted"
        }
        cluster.loseVolumes(of: node)
        guard random.oneIn(2) else { return "loses its volumes" }
        // Let the crashed daemon close its database.
        cluster.run(for: .milliseconds(10))
        cluster.replaceDisk(node, withCopy: false)
        cluster.forgetCommands(of: node)
        return "is reinstalled"
    }

    private mutating func anyNode() -> Int { .random(in: 0..<cluster.count, using: &random) }
}
