import ArgumentParser
import StellarAPI
import StellarCore

/// The `--wait` and `--wait-limit` options of the commands that write to the store.
struct WaitOption: ParsableArguments {
    /// The conditions that `--wait` accepts.
    enum Goal: String, ExpressibleByArgument, CaseIterable {
        case converged
    }

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Wait until every live node has saved the change, not only the contacted node. Exits with 5 on "
                + "timeout; the change is kept.",
            valueName: "condition"
        )
    )
    var wait: Goal?

    @Option(name: .long, help: ArgumentHelp("The timeout for --wait.", valueName: "duration"))
    var waitLimit = "30s"

    func validate() throws { _ = try limit }

    var limit: Duration {
        get throws {
            guard let limit = GoDuration.parse(waitLimit), limit > .zero else {
                throw ValidationError("--wait-limit: \"\(waitLimit)\" is not a duration such as 30s")
            }
            return limit
        }
    }
}

extension Verb {
    /// If `--wait converged` was given, waits until all live nodes have the write, and reports any that are slow.
    ///
    /// - Throws: `Failure` if a live node does not receive the write in time. The write is kept and replicates later.
    func wait(_ option: WaitOption) async throws {
        guard option.wait == .converged else { return }
        let limit = try option.limit
        let nodes = try await withClient(limit: limit + WaitOption.margin) { client in
            // Wait silently at first, because the write usually reaches all nodes almost immediately.
            let first = try await client.cluster.converge(within: min(limit, WaitOption.firstWait))
            let missing = first.filter(\.isMissing)
            guard !missing.isEmpty, limit > WaitOption.firstWait else { return first }
            console.note("waiting for \(missing.map(\.node).sorted().joined(separator: ", "))".singleLine)
            return try await client.cluster.converge(within: limit - WaitOption.firstWait)
        }
        for node in nodes where node.convergenceState == .dead {
            console.note("\(node.node): \(node.reason)".singleLine)
        }
        let missing = nodes.filter(\.isMissing).sorted { $0.node < $1.node }
        guard missing.isEmpty else {
            throw Failure(
                missing.map { "\($0.node) does not have the change yet: \($0.reason)" }
                    + ["the change is saved, and these nodes will receive it when they are reachable"],
                status: .unavailable
            )
        }
    }
}

extension WaitOption {
    fileprivate static let firstWait = Duration.seconds(2)
    /// Added to the wait limit to get the RPC timeout, so that the daemon has time to respond.
    fileprivate static let margin = Duration.seconds(15)
}

extension ClusterConvergence {
    /// Whether the node is not known to be dead, but has not confirmed the write.
    fileprivate var isMissing: Bool { convergenceState == .behind || convergenceState == .unreachable }
}
