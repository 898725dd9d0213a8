import FoundationEssentials
package import StellarAPI
import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
package import StellarSystem
import SwiftProtobuf
import Synchronization

/// Reads the output of a job run on this node.
package struct RunLog {
    package typealias Send = (JobsLogsResponse) async throws -> Void

    private static let period = Duration.milliseconds(50)
    private static let maximumReaders = 200
    private static let readers = Atomic(0)

    private var run: JobRun
    private let files: HostFiles

    package init(of run: JobRun, files: HostFiles) {
        self.run = run
        self.files = files
    }

    /// Sends the output so far, and then the run's state.
    ///
    /// - Parameter follows: whether to continue until the run has finished.
    package mutating func read(follows: Bool, store: any StoreBackend, clock: HostClock, to send: Send) async throws {
        defer { Self.readers.subtract(1, ordering: .relaxed) }
        guard Self.readers.add(1, ordering: .relaxed).newValue <= Self.maximumReaders else {
            throw StellarError(
                .resourceExhausted,
                "\(Self.maximumReaders) clients are already reading job logs on this node"
            )
        }
        // A deleted app of the same name may have left an older log with this container id.
        let start = min(max(run.startedAt, 0), 9_000_000_000) * 1_000_000_000
        let log = files.log(run.container.description, on: run.node, .init(since: start))
        if follows { log.goOn() }
        var hasOutput = false
        while true {
            while case let records = try await log.next(), !records.isEmpty {
                hasOutput = true
                try await send(.with { $0.records = records })
            }
            guard follows, run.state == .running else { break }
            try await clock.sleep(for: Self.period)
            guard let latest = store.get(run.key, from: Tables.jobRuns) else {
                throw StellarError(.aborted, "the job was deleted during run \(run.number)")
            }
            run = latest
        }
        if !hasOutput, !run.output.isEmpty {
            return try await send(JobsLogsResponse(storedLinesOf: run, because: "the log has been deleted"))
        }
        try await send(.with { $0.run = JobsRun(run) })
    }
}

extension JobsLogsResponse {
    /// The final response for a run whose log cannot be read. It has the last lines, which every node stores.
    package init(storedLinesOf run: JobRun, because reason: String) {
        self.init()
        self.run = JobsRun(run)
        let reason = run.output.isEmpty ? reason : "\(reason); showing only the last lines"
        missing = [ClusterMissingNode(run.node, reason: reason)]
        records = run.output.map { line in
            .with { record in
                record.replica = run.container.description
                record.node = run.node
                record.text = .init(line.utf8)
            }
        }
    }
}
