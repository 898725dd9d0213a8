import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

struct Top: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "top",
        abstract: "Show the CPU, memory and network usage of replicas.",
        usage: "sctl [global options] top [<name> ...]",
        discussion: """
            On a terminal, the table refreshes until you press q. Otherwise it is printed once. A CPU usage of 100% \
            is one full core. Memory does not include file cache that the kernel can reclaim.

            To list a replica's processes, run 'sctl exec SERVICE ps'.

            EXAMPLES:
              sctl top shop     # Show one app
              sctl top -o json  # Also print the counters since each container started
            """
    )

    private static let (firstSpan, span) = (Duration.seconds(1), Duration.seconds(2))
    private static let keyInterval = Duration.milliseconds(50)

    @Flag(help: "Print the table once, even on a terminal.") var noStream = false

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Argument(help: .selectionOrProject, completion: NameCompletion.replicas) var names: [String] = []

    func run(with client: ClusterClient) async throws {
        let first = try await list(names, in: scope) { (names: $0, usage: try await client.listUsage($0)) }
        guard let (names, usage) = first else { return try show(Gathered(), since: []) }
        var before = usage.items
        var span = Self.firstSpan
        let isLive =
            !noStream && globals.output == .table && isatty(STDOUT_FILENO) == 1 && console.terminalSize() != nil
        // A background process would be stopped if it changed the terminal's settings.
        let keyboard = isLive && tcgetpgrp(STDIN_FILENO) == getpgrp() ? RawTerminal(keysOnly: true) : nil
        defer { keyboard?.restore() }
        while true {
            for _ in 0..<Int(span / Self.keyInterval) {
                try await Task.sleep(for: Self.keyInterval)
                if keyboard?.pressedKeys().contains(UInt8(ascii: "q")) == true { return }
            }
            let now = try await client.listUsage(names)
            guard isLive, let size = console.terminalSize() else { return try show(now, since: before) }
            let table = now.missing.nodes.map(\.description).terminated + Self.table(now.items, since: before)
            let lines = table.split(separator: "\n").prefix(max(2, size.rows - 1)).map {
                String($0).fitting(size.columns)
            }
            console.writeOut("\u{1B}[H\u{1B}[J" + lines.joined(separator: "\n") + "\n")
            (before, span) = (now.items, Self.span)
        }
    }

    private func show(_ now: Gathered<ReplicaUsage>, since earlier: [ReplicaUsage]) throws {
        let items = now.items.map { $0.adding(["cpu_percent": Self.percent($0, since: earlier)]) }
        try render(gathered: Gathered(items, missing: now.missing)) { Self.table(now.items, since: earlier) }
    }

    /// Formats the usage table, sorted by descending CPU usage.
    static func table(_ replicas: [ReplicaUsage], since earlier: [ReplicaUsage]) -> String {
        let rows = replicas.map { replica -> (cpu: Double, cells: [String]) in
            let cpu = percent(replica, since: earlier)
            let limit = replica.memoryLimit == 0 ? "" : " / \(HumanSize.format(replica.memoryLimit))"
            return (
                cpu,
                [
                    replica.replica, replica.node, "\(Int(cpu.rounded()))%", HumanSize.format(replica.memory) + limit,
                    "\(replica.processes)", "\(replica.restarts)", HumanSize.format(replica.received),
                    HumanSize.format(replica.sent),
                ]
            )
        }
        var table = Table(["NAME", "NODE", "CPU", "MEMORY", "PIDS", "RESTARTS", "RECEIVED", "SENT"], minimumWidth: 8)
        for row in rows.sorted(by: { ($1.cpu, $0.cells[0]) < ($0.cpu, $1.cells[0]) }) { table.add(row.cells) }
        return table.text
    }

    /// Returns CPU usage as a percentage of one core, or 0 if the container is new or has restarted.
    private static func percent(_ now: ReplicaUsage, since earlier: [ReplicaUsage]) -> Double {
        guard let before = earlier.first(where: { $0.replica == now.replica && $0.node == now.node }),
            now.time > before.time, now.cpu >= before.cpu
        else { return 0 }
        return 100 * Double(now.cpu - before.cpu) / Double(now.time - before.time)
    }
}
