import StellarAPI
import StellarCore
public import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf

/// One run of a job or of a `pre_start` step, including its retries.
public struct JobRunSummary: Sendable, Hashable, Codable {
    /// The state of a run.
    public enum State: String, Sendable, Codable {
        /// It has not finished.
        case running
        /// It has exited with status 0.
        case succeeded
        /// Its last attempt has failed.
        case failed
    }

    /// The job, as `APP.SERVICE`.
    public var job: String
    /// Counts the job's runs from 1.
    public var number: Int
    /// The state.
    public var state: State
    /// When the first attempt started.
    public var startTime: Date
    /// Why the last attempt failed.
    public var reason: String?

    fileprivate init(_ run: JobsRun) {
        job = run.job
        number = Int(run.number)
        state = State(rawValue: run.state) ?? .running
        startTime = run.startedAt.date
        reason = run.reason.nonEmpty
    }

    /// Creates a value, as for a test.
    public init(job: String, number: Int, state: State, startTime: Date, reason: String? = nil) {
        self.job = job
        self.number = number
        self.state = state
        self.startTime = startTime
        self.reason = reason
    }
}

extension ClusterClient {
    /// Returns the last 20 runs of each job of `APP` or `APP.SERVICE`, newest first.
    public func jobRuns(of name: String) async throws -> [JobRunSummary] {
        try await query { try await $0.jobs.list(.with { $0.name = name }) }.jobs.flatMap(\.runs).map {
            JobRunSummary($0)
        }
    }

    /// Starts the job `APP.SERVICE`, and waits until it has succeeded or failed. Cancelling the task does not stop it.
    public func runJob(
        _ name: String,
        output: @Sendable (LogLine) async -> Void = { _ in }
    ) async throws -> JobRunSummary {
        try await call { api in
            var run = try await api.jobs.start(.with { $0.name = name })
            var request = JobsLogsRequest()
            request.name = run.job
            request.run = run.number
            request.node = run.node
            request.follow = true
            var joiner = LogLineJoiner()
            try await api.jobs.logs(request) { response in
                if response.hasRun { run = response.run }
                let records = joiner.add(response.records) + (response.hasRun ? joiner.finish() : [])
                for line in records.compactMap({ LogLine($0) }) { await output(line) }
            }
            return JobRunSummary(run)
        }
    }

    /// Runs a command without a terminal, and returns its exit status. Cancelling the task stops it.
    ///
    /// - Parameters:
    ///   - command: The executable and its arguments.
    ///   - name: A replica, or an app or service to pick a running replica from.
    ///   - inNewContainer: Uses a temporary container with the service's settings, as `sctl run` does.
    ///   - input: The standard input.
    ///   - output: Receives the output in chunks, which can end inside a character.
    /// - Returns: The exit status. A command that cannot start throws instead.
    public func exec(
        _ command: [String],
        in name: String,
        inNewContainer: Bool = false,
        input: [UInt8] = [],
        output: @Sendable (_ bytes: [UInt8], _ isStandardError: Bool) async -> Void = { _, _ in }
    ) async throws -> Int {
        var start = ReplicaExecStart()
        start.name = name
        start.command = command
        start.separate = inNewContainer
        start.input = !input.isEmpty
        return try await call { api in
            try await api.replicas.exec(start) { call in
                // If a send fails, the call has ended, and its responses have the reason.
                async let _ = call.send(input: input)
                var status: UInt32?
                for try await response in call.responses {
                    switch response.content {
                    case .output(let bytes): await output(Array(bytes), false)
                    case .error(let bytes): await output(Array(bytes), true)
                    case .status(let code): status = code
                    case .notice, .replica, nil: break
                    }
                }
                guard let status else {
                    throw StellarError(.unavailable, "the daemon ended the call before the command exited")
                }
                return Int(status)
            }
        }
    }

    /// Returns the names of an app's secrets, as `APP.NAME`. Nothing returns their values.
    public func secrets(of app: String) async throws -> [String] {
        try await query { try await $0.secrets.list(.with { $0.name = app }) }.secrets.map(\.name)
    }

    /// Deletes the secret `APP.NAME`, unless a service uses it.
    public func deleteSecret(_ name: String) async throws {
        try await call(timeout: Self.queryTimeout) { try await $0.secrets.delete(.with { $0.name = name }) }
    }
}

extension RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse> {
    fileprivate func send(input: [UInt8]) async throws {
        let chunkSize = 32 << 10
        for start in stride(from: 0, to: input.count, by: chunkSize) {
            try await send(.with { $0.input = Data(input[start...].prefix(chunkSize)) })
        }
        try await send(.with { $0.end = true })
    }
}
