import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// PostgreSQL keeps every acknowledged row when a daemon is killed or a node is cut off at any step of a move.
@Suite(
    .tags(.full, .soakInParts, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .postgres),
    .timeLimit(.minutes(60))
)
struct DatabaseMoveFaultTests {
    private enum Step: CaseIterable { case copying, stopping, finishing, starting }
    /// The driver is the node that received the command. A bystander is not involved in the move.
    private enum Victim { case source, target, driver, bystander }
    private enum Fault: CaseIterable { case kill, partition }
    private typealias Trial = (fault: Fault, victim: Victim, step: Step)

    private var trials: [Trial] {
        let all: [Trial] = Step.allCases.flatMap { step in
            [Victim.source, .target, .driver].flatMap { victim in Fault.allCases.map { ($0, victim, step) } }
        }
        let few: [Trial] = [(.kill, .target, .copying), (.kill, .source, .finishing), (.partition, .driver, .starting)]
        return Soak.either(few, long: Soak.part(of: all)) + [(.partition, .bystander, .stopping)]
    }

    @Test func faultsDuringMoveLoseNoRows() async throws {
        try await DatabaseLab.with { lab in
            let gates = "\(lab.cluster.directory)/gates"
            try await lab.cluster.form()
            let file = try lab.file(
                DatabaseLab.volume,
                DatabaseGate.install(in: gates),
                command: "exec /gates/database"
            )
            try await lab.cluster.nodes[0].sctl("apps", "create", "-f", file)
            var home = try await lab.createTable()
            for trial in trials { home = try await move(lab, from: home, gates: gates, trial: trial) }
        }
    }

    /// - Returns: the node that has the database afterwards.
    private func move(
        _ lab: DatabaseLab,
        from source: StellarCluster.Node,
        gates: String,
        trial: Trial
    ) async throws -> StellarCluster.Node {
        let when = "\(trial.fault) of the \(trial.victim) while \(trial.step)"
        let (target, third) = lab.others(than: source)
        let driver = trial.victim == .bystander ? source : third
        let victim = trial.victim == .source ? source : trial.victim == .target ? target : third
        try await lab.write(when)

        var gate: any Gate =
            switch trial.step {
            case .copying: try TransferGate(on: source)
            case .stopping, .finishing: try DatabaseGate(at: .stop, in: gates)
            case .starting: try DatabaseGate(at: .start, in: gates)
            }
        let command = try BackgroundProcess(
            BuiltProduct.path("sctl"),
            ["--addr", driver.socket, "volumes", "move", "shop.db", "--to", target.name],
            log: "\(lab.cluster.directory)/\(when).log"
        )
        defer { command.kill() }
        func output() -> String { "\(when): \((try? String(contentsOfFile: command.log, encoding: .utf8)) ?? "")" }
        func waitForGate() async throws {
            try await eventually("\(when): the move gets there") {
                gate.isReached || command.status ?? 0 != 0
            }
            try #require(gate.isReached, "\(output())")
        }
        try await waitForGate()
        if trial.step == .finishing {
            let finalPass = try TransferGate(on: source)
            gate.open()
            gate = finalPass
            try await waitForGate()
        }

        if trial.fault == .kill { victim.kill() } else { try await lab.cluster.split([[victim]]) }
        let faultTime = ContinuousClock.now
        gate.open()
        // The database on the target takes writes, which nothing may undo when the fault ends.
        if trial.step == .starting { try await lab.verify("during the \(when)", on: target) }
        if trial.victim == .bystander {
            try await requireEqual(eventually("the move ends") { command.status }, 0)
            try await lab.verify("during the \(when)", on: target)
            try await Task.sleep(until: faultTime + .seconds(28))
        }
        try await lab.others(than: victim).0.sees([(victim, "dead")])
        // Give the calls between the nodes time to fail. If they outlast the partition instead, that is a valid outcome too.
        _ = try? await eventually(within: Soak.either(.seconds(5), long: .seconds(60))) { command.status }
        if trial.fault == .kill { try await victim.start() } else { try await lab.cluster.heal() }
        try await lab.cluster.seeEachOther()

        let status = try await eventually("\(when): the command ends", within: .seconds(300)) { command.status }
        let hasMoved = status == 0 || trial.step == .starting
        print("\(output())exit status \(status)")
        try await lab.verify("after the \(when)", on: hasMoved ? target : nil)
        guard !hasMoved else { return target }
        // A failed move can be repeated. It may also have got past the handover.
        try await eventually("\(when): another move succeeds", every: .seconds(1)) {
            let result = try await third.run("volumes", "move", "shop.db", "--to", target.name)
            guard result.status == 0 || result.errors.contains("already on") else {
                throw ChildProcess.Failure(command: ["volumes", "move"], result: result)
            }
            return true
        }
        return try await lab.verify("after the \(when) and another move", on: target)
    }
}

/// Holds a move at one of its steps.
private protocol Gate {
    /// Whether the move is waiting at the gate.
    var isReached: Bool { get }
    func open()
}

/// Holds the database while it starts or stops, with a wrapper script that waits for files in a directory.
private struct DatabaseGate: Gate {
    enum Event { case start, stop }

    private let path: String

    /// Writes the wrapper, `/gates/database`.
    ///
    /// - Returns: the app file's field that mounts the directory.
    static func install(in directory: String) throws -> String {
        let script = """
            #!/bin/sh
            pass() { ! mv /gates/$1 /gates/$1.reached 2> /dev/null || while [ -e /gates/$1.reached ]; do sleep 0.05; done; }
            trap 'pass stop; kill -INT $server; wait $server; exit' INT
            pass start
            docker-entrypoint.sh postgres & server=$!
            wait $server
            """
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try TemporaryDirectory.write(script.utf8, to: "\(directory)/database")
        try #require(chmod("\(directory)/database", 0o755) == 0)
        return #""mounts": [{"source": "\#(directory)", "destination": "/gates"}]"#
    }

    init(at event: Event, in directory: String) throws {
        path = "\(directory)/\(event)"
        try TemporaryDirectory.write([], to: path)
    }

    var isReached: Bool { access("\(path).reached", F_OK) == 0 }

    func open() { unlink("\(path).reached") }
}

/// Holds rsync when it opens a new file in the volume, with a lease on that file (see fcntl(2)).
private struct TransferGate: Gate {
    /// `F_SETSIG`, `F_SETLEASE` and `F_GETLEASE`, which Glibc does not export.
    private static let (setSignal, setLease, getLease): (Int32, Int32, Int32) = (10, 1024, 1025)

    private let descriptor: Int32

    init(on node: StellarCluster.Node) throws {
        let path = "\(node.dataDirectory)/volumes/shop.data/data/gate-\(UInt32.random(in: 0...UInt32.max))"
        try TemporaryDirectory.write("gate".utf8, to: path)
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        // The default signal, SIGIO, would end the test.
        try #require(fcntl(descriptor, Self.setSignal, SIGURG) == 0 && fcntl(descriptor, Self.setLease, F_WRLCK) == 0)
        self.descriptor = descriptor
    }

    var isReached: Bool { fcntl(descriptor, Self.getLease) != F_WRLCK }

    func open() { close(descriptor) }
}
