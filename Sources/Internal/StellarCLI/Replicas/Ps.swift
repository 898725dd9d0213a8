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
        usage: "sctl [global options] ps [<name>]",
        discussion: """
            Shows each replica's node, status, uptime, restart count, IP address and image. If its node is down or \
            cannot report, the status is 'unknown' and the other columns are from the node's last report.

            EXAMPLES:
              sctl ps shop.web  # List the replicas of one service
              sctl ps -o wide   # Add the image digest, PID and status reason
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp(
            "The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA. (default: all)",
            valueName: "name"
        ),
        completion: NameCompletion.replicas
    )
    var name: String?

    func validate() throws {
        guard let name, Selection(name) == nil else { return }
        throw ValidationError("invalid name \"\(name)\": use APP, APP.SERVICE or APP.SERVICE.REPLICA")
    }

    func run(with client: ClusterClient) async throws {
        let selection = name.flatMap { Selection($0) }
        let replicas = try await client.apps().flatMap(\.source.message.services).filter { replica in
            selection.map { ContainerID(replica.name).map($0.contains) ?? false } ?? true
        }.sorted { ReplicaName($0.name) < ReplicaName($1.name) }
        if let name, replicas.isEmpty { throw Failure("\(name) has no replicas", status: .notFound) }
        render(replicas) { Self.table(replicas, now: Int64(time(nil)), isWide: globals.style == .wide) }
        console.noteVolumeProblems(of: replicas)
    }

    /// Formats the replica table. `now` is in seconds since 1970.
    static func table(_ replicas: [RuntimeService], now: Int64, isWide: Bool = false) -> String {
        let header = ["NAME", "NODE", "STATUS", "UPTIME", "RESTARTS", "ADDRESS", "IMAGE"]
        var table = Table(header + (isWide ? ["DIGEST", "PID", "REASON"] : []), minimumWidth: 8)
        for replica in replicas {
            let status = replica.status
            let state = status.isNodeUnavailable ? "unknown" : status.displayState
            let node = status.isNodeUnavailable ? "\(replica.node) (\(status.nodeStatus))" : replica.node
            let health = status.health.isEmpty || status.replicaHealth == .healthy ? "" : " (\(status.health))"
            let isUp = !status.isNodeUnavailable && status.replicaState == .running && status.hasStartedAt
            table.add(
                [
                    replica.name, node, state + health,
                    isUp ? status.startedAt.age(now: now) : "", "\(status.restarts)",
                    status.address, replica.image,
                ] + (isWide ? [String(replica.imageDigest.prefix(19)), "\(status.pid)", status.reason] : [])
            )
        }
        return table.text
    }
}
