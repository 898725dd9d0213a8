import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.job.v1.Jobs`.
struct JobService: Sendable {
    /// Marks a call that another node has forwarded, so that two nodes that disagree cannot pass it back and forth.
    private static let forwardedHeader = "stellar-forwarded"
    private static let maximumNameBytes = 256

    var apps: Orchestrator
    var agent: Reconciler
    var cluster: ClusterOperations
    var files: HostFiles
    var permissions: Permissions

    var service: RPCService {
        RPCService(
            name: StellarMethods.Jobs.serviceName,
            methods: [
                .unary(StellarMethods.Jobs.list) { (request: JobsListRequest, caller) in
                    let jobs = try list(request.name, for: caller)
                    var response = JobsListResponse()
                    response.jobs = jobs
                    let nodes = jobs.flatMap { [$0.node] + $0.runs.prefix(1).map(\.node) }
                    response.missing = await cluster.members().missing(among: Set(nodes))
                    return response
                },
                .unary(StellarMethods.Jobs.start.name) {
                    (request: JobsStartRequest, call: RPCServerCall) async throws -> JobsRun in
                    try await withStatus {
                        try call.accept(request)
                        let isForwarded = call.metadata[Self.forwardedHeader] != nil
                        return try await start(request, by: permissions.requester(of: call), isForwarded: isForwarded)
                    }
                },
                .serverStreaming(StellarMethods.Jobs.logs) {
                    (request: JobsLogsRequest, writer: RPCResponseWriter<JobsLogsResponse>, call) in
                    let viewer: ViewerLogs? = ViewerLogs(for: call.caller, store: agent.store)
                    try await logs(request, for: permissions.requester(of: call)) { response in
                        guard let viewer else { return try await writer.send(response) }
                        var shown: JobsLogsResponse = response
                        // Only the last response has the run.
                        shown.records = viewer.masking(response.records) + (response.hasRun ? viewer.finish() : [])
                        try await writer.send(call.caller.shown(shown))
                    }
                },
            ]
        )
    }

    private func list(_ name: String, for caller: Caller) throws -> [JobsJob] {
        let cache = agent.cache.current
        let now = agent.clock.unixSeconds
        func messages(of selection: Selection) throws -> [JobsJob] {
            let jobs = AppJobs(desired: try cache.desired(selection.app), runs: agent.store.jobRuns(of: selection.app))
            return jobs.services(in: selection).map { jobs.message(for: $0, now: now) }
        }
        guard !name.isEmpty else {
            return try cache.apps.keys.sorted().map { Selection(app: $0) }.filter { caller.covers($0) }.flatMap(
                messages
            )
        }
        try caller.checkApps([name])
        return try messages(of: Self.selection(name))
    }

    private func start(_ request: JobsStartRequest, by requester: Requester, isForwarded: Bool) async throws -> JobsRun
    {
        let selection = try Self.selection(request.name)
        try requester.checkAccess(toExisting: await apps.commands.latest(selection.app))
        let (replica, node) = try jobs(of: selection.app).jobToStart(in: selection)
        if node == cluster.own.id || isForwarded { return JobsRun(try await agent.startJob(replica)) }
        var client = try await cluster.client(of: node, for: requester)
        client.options.metadata[Self.forwardedHeader] = "1"
        return try await client.jobs.start(request)
    }

    private func logs(_ request: JobsLogsRequest, for requester: Requester, to send: RunLog.Send) async throws {
        let selection = try Self.selection(request.name)
        guard request.node.utf8.count <= Self.maximumNameBytes else {
            throw StellarError(.invalidArgument, "the node name is too long")
        }
        let node = request.node.isEmpty ? nil : request.node
        let run: JobRun
        do {
            let number = request.run == 0 ? nil : Int(request.run)
            run = try jobs(of: selection.app).run(in: selection, number: number, node: node)
        } catch {
            // The record of a run that has just started may not have reached this node yet.
            guard let node, node != cluster.own.id else { throw error }
            return try await cluster.client(of: node, for: requester).jobs.logs(request, send)
        }
        guard run.node == cluster.own.id else {
            return try await relayLogs(of: run, follows: request.follow, for: requester, to: send)
        }
        var log = RunLog(of: run, files: files)
        try await log.read(follows: request.follow, store: agent.store, clock: cluster.clock, to: send)
    }

    /// Gets a run's output from its node, or sends the stored last lines if that node is unreachable.
    private func relayLogs(of run: JobRun, follows: Bool, for requester: Requester, to send: RunLog.Send) async throws {
        var request = JobsLogsRequest()
        request.name = "\(run.replica.app).\(run.replica.service)"
        request.run = UInt32(clamping: run.number)
        request.node = run.node
        request.follow = follows
        var hasResponded = false
        do {
            try await cluster.client(of: run.node, for: requester).jobs.logs(request) { response in
                hasResponded = true
                try await send(response)
            }
        } catch {
            let cause = StellarError(of: error)
            guard [.unavailable, .notFound].contains(cause.code) else { throw error }
            let reason = "cannot read the log on node \(run.node): \(cause.message)"
            guard !hasResponded, !follows || run.state != .running else { throw StellarError(cause.code, reason) }
            try await send(JobsLogsResponse(storedLinesOf: run, because: reason))
        }
    }

    private func jobs(of app: String) throws -> AppJobs {
        AppJobs(desired: try agent.cache.current.desired(app), runs: agent.store.jobRuns(of: app))
    }

    /// Parses `app`, `app.service` or `app.service.replica`.
    private static func selection(_ name: String) throws(StellarError) -> Selection {
        guard name.utf8.count <= maximumNameBytes, let selection = Selection(name) else {
            throw StellarError(.invalidArgument, "invalid job name: use APP.SERVICE, or APP if it has only one job")
        }
        return selection
    }
}
