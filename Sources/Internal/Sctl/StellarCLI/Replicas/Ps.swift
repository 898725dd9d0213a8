import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct Ps: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "ps",
        abstract: "List replicas.",
        usage: "sctl [global options] ps [<name> ...]",
        discussion: """
            Shows each replica's node, status, uptime, restart count, IP address and image. If its node is down or \
            cannot report, the status is 'unknown' and the other columns are from the node's last report.

            EXAMPLES:
              sctl ps shop.web  # List the replicas of one service
              sctl ps -o wide   # Add the image digest, PID and status reason
              sctl ps -q        # Print only the names
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Argument(help: .selectionOrProject, completion: NameCompletion.replicas) var names: [String] = []

    @Flag(help: "Print only the names of the services.")
    var services = false

    @Option(
        help: ArgumentHelp(
            "Show only replicas with this status, such as running. Can be repeated.",
            valueName: "status"
        )
    )
    var status: [String] = []

    private static let states =
        [ReplicaState.waiting, .pulling, .creating, .starting, .running, .restarting, .failed, .deleting, .removed]
        .map(\.rawValue) + [RestingState.completed, .scheduled, .idle].map(\.rawValue) + ["unknown"]

    func validate() throws {
        guard let word = status.first(where: { !Self.states.contains($0) }) else { return }
        throw ValidationError("invalid status \(quoted(word)): use \(Self.states.joined(separator: ", "))")
    }

    func run(with client: ClusterClient) async throws {
        var replicas = try await list(names, in: scope, read: client.listReplicas) ?? []
        replicas.sort { ReplicaName($0.name) < ReplicaName($1.name) }
        if !status.isEmpty { replicas.removeAll { !status.contains($0.status.displayState) } }
        if services {
            let names = Set(replicas.compactMap { ContainerID($0.name)?.service }).sorted()
            return render(names) { names.terminated }
        }
        render(replicas) {
            globals.quiet && globals.style == .table
                ? replicas.map(\.name).terminated
                : Self.table(replicas, now: Int64(time(nil)), isWide: globals.style == .wide)
        }
        console.noteVolumeProblems(of: replicas)
    }

    /// Formats the replica table. `now` is in seconds since 1970.
    static func table(_ replicas: [RuntimeReplica], now: Int64, isWide: Bool = false) -> String {
        let header = ["NAME", "NODE", "STATUS", "UPTIME", "RESTARTS", "ADDRESS", "IMAGE"]
        var table = Table(header + (isWide ? ["DIGEST", "PID", "REASON"] : []), minimumWidth: 8)
        for replica in replicas {
            let status = replica.status
            let state = status.displayState
            let node = status.isNodeUnavailable ? "\(replica.node) (\(status.nodeStatus))" : replica.node
            let health = status.health.isEmpty || status.replicaHealth == .healthy ? "" : " (\(status.health))"
            let isUp = !status.isNodeUnavailable && status.replicaState == .running && status.hasStartedAt
            table.add(
                [
                    replica.name, node, state + health,
                    isUp ? status.startedAt.age(now: now) : "", "\(status.restarts)",
                    status.address, ImageReference.shown(replica.image),
                ] + (isWide ? [String(replica.imageDigest.prefix(19)), "\(status.pid)", status.reason] : [])
            )
        }
        return table.text
    }
}
