import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

extension Route {
    /// The only path of the API that needs no token.
    static let loginPath = "/v1/login"

    static let all = appRoutes + clusterRoutes + actions + logRoutes + monitoringRoutes + sessionRoutes

    private typealias Methods = StellarMethods

    private static let appRoutes: [Route] = [
        .json("GET", "/v1/apps", summary: "Lists the apps and their replicas.") { try await $0.apps() },
        .json("GET", "/v1/apps/{name}", summary: "Returns an app with its definition.") {
            try await $0.app(named: $0["name"])
        },
        .json(
            "GET",
            "/v1/apps/{name}/history",
            summary: "Lists an app's versions, newest first.",
            parameters: [
                .init(
                    name: "show_values",
                    type: "boolean",
                    summary:
                        "Includes the values of variables, commands and labels. It has no effect for the view role."
                )
            ]
        ) { call in
            let request = ApplicationHistoryRequest.with {
                $0.name = call["name"]
                $0.showValues = call["show_values"] == "true"
            }
            return try await call.call(Methods.Application.history, request, returning: ApplicationHistoryResponse.self)
                .gathered
        },
        .json("GET", "/v1/apps/{name}/why", summary: "Explains the state of an app, service or replica.") { call in
            let request = ApplicationWhyRequest.with {
                $0.name = call["name"]
                $0.verbose = true
            }
            let why = try await call.call(Methods.Application.why, request, returning: ApplicationWhyResponse.self)
            var app: ApplicationApp?
            do {
                app = try await call.app(named: String(request.name.prefix { $0 != "." }))
            } catch let error as RPCError where error.code == .notFound {}
            return Explanation(of: request.name, in: app, lines: why.lines)
        },
        .json("GET", "/v1/jobs", summary: "Lists the jobs and their recent runs.") { try await $0.jobs() },
        .json("GET", "/v1/volumes", summary: "Lists the volumes and their copies.") { try await $0.volumes() },
        .json("GET", "/v1/images", summary: "Lists the images of all nodes.") { try await $0.images() },
    ]

    private static let clusterRoutes: [Route] = [
        .json("GET", "/v1/nodes", summary: "Lists the nodes with their health.") { try await $0.health().nodes.byID },
        .json("GET", "/v1/health", summary: "Returns the problems of the cluster and its nodes.") {
            try await $0.health()
        },
        .json("GET", "/v1/admission", summary: "Lists the hosts that are waiting to join. Requires the admin role.") {
            try await $0.waitingHosts()
        },
        .json("GET", "/v1/proxy", summary: "Returns the status of this node's proxy.") { try await $0.proxy() },
    ]

    // MARK: Actions

    private static let actions: [Route] = [
        .json(
            "POST",
            "/v1/apps/{name}/scale",
            summary: "Sets the number of replicas of a service. Requires the deploy role.",
            parameters: [
                .init(name: "replicas", type: "integer", isRequired: true, summary: "The replica count."),
                .init(
                    name: "allow_split_data",
                    type: "boolean",
                    summary: "Lets the replicas get separate copies of the service's data."
                ),
            ]
        ) { call in
            let request = ApplicationScaleRequest.with {
                $0.name = call["name"]
                $0.replicas = UInt64(call["replicas"]) ?? 0
                $0.allowSplitData = call["allow_split_data"] == "true"
            }
            return try await call.app(after: Methods.Application.scale, request)
        },
        .json(
            "POST",
            "/v1/apps/{name}/restart",
            summary: "Restarts an app, service or replica. Requires the deploy role."
        ) { call in
            let request = ApplicationRestartRequest.with { $0.name = call["name"] }
            return try await call.app(after: Methods.Application.restart, request)
        },
        .json(
            "POST",
            "/v1/apps/{name}/rollback",
            summary: "Rolls an app back, unless its data may have been migrated. Requires the deploy role.",
            parameters: [
                .init(
                    name: "version",
                    summary: "A version's number or id. The default is the latest earlier one that worked."
                )
            ]
        ) { call in
            let request = ApplicationRollbackRequest.with {
                $0.name = call["name"]
                $0.version = call["version"]
            }
            return try await call.call(
                Methods.Application.rollback,
                request,
                returning: ApplicationProgress.self
            ).result
        },
        .json("POST", "/v1/jobs/{name}/run", summary: "Starts a run of a job. Requires the deploy role.") { call in
            let request = JobsStartRequest.with { $0.name = call["name"] }
            return try await call.call(Methods.Jobs.start, request, returning: JobsRun.self)
        },
        schedule(
            "/v1/nodes/{name}/drain",
            change: .drain,
            summary: "Starts moving a node's replicas away. Requires the admin role.",
            done: "draining"
        ),
        schedule(
            "/v1/nodes/{name}/uncordon",
            change: .uncordon,
            summary: "Allows new replicas on a node. Requires the admin role.",
            done: "uncordoned"
        ),
        action(
            "/v1/admission/{name}",
            summary: "Admits a waiting host. Requires the admin role.",
            parameters: [.init(name: "code", isRequired: true, summary: "The code in the host's log.")],
            method: Methods.Access.admit,
            done: "admitted"
        ) { call in
            AccessAdmitRequest.with {
                $0.name = call["name"]
                $0.code = call["code"]
            }
        },
    ]

    /// Creates a POST route that waits until its command has finished.
    private static func action(
        _ path: String,
        summary: String,
        parameters: [Parameter] = [],
        method: RPCMethod,
        done: String,
        request: @escaping @Sendable (RouteCall) -> any Message
    ) -> Route {
        .json("POST", path, summary: summary, parameters: parameters) { call in
            try await call.call(method, request(call), returning: Google_Protobuf_Empty.self)
            return Outcome(name: call["name"], action: done)
        }
    }

    private static func schedule(
        _ path: String,
        change: ClusterScheduleRequest.Change,
        summary: String,
        done: String
    ) -> Route {
        action(path, summary: summary, method: Methods.Cluster.schedule, done: done) { call in
            ClusterScheduleRequest.with {
                $0.node = call["name"]
                $0.change = change
            }
        }
    }

    // MARK: Logs

    private static let follow = Parameter(name: "follow", type: "boolean", summary: "Keeps sending new lines.")
    private static let last = Parameter(
        name: "last",
        type: "integer",
        summary: "The number of past lines of each replica. The default is 100."
    )
    private static let since: Parameter = Parameter(
        name: "since",
        summary: "Omits the lines before this time, such as `2026-12-23T14:30:00Z`."
    )
    private static let until: Parameter = Parameter(name: "until", summary: "Omits the lines after this time.")
    private static let contains: Parameter = Parameter(
        name: "contains",
        summary:
            "Only the lines with this exact text, of up to 256 bytes. `last` then counts the matches of all replicas."
    )

    private static let logRoutes: [Route] = [
        .events(
            "/v1/apps/{name}/logs",
            summary: "Streams the output of an app, service or replica, as the events `lines` and `missing`.",
            parameters: [last, follow, since, until, contains]
        ) { try await streamLog(Methods.Replicas.logs, $0, to: $1) },
        .events(
            "/v1/events",
            summary: "Streams the cluster's events, in the same form as logs.",
            parameters: [.init(name: "name", summary: "Only the events of this app."), last, follow, since, until]
        ) { try await streamLog(Methods.Replicas.events, $0, to: $1) },
        .events(
            "/v1/jobs/{name}/logs",
            summary: "Streams the output of a job's run, in the same form as logs.",
            parameters: [.init(name: "run", type: "integer", summary: "The run number (default: the latest)."), follow]
        ) { call, send in
            let request = JobsLogsRequest.with {
                $0.name = call["name"]
                $0.run = UInt32(call["run"]) ?? 0
                $0.follow = call["follow"] == "true"
            }
            try await call.stream(Methods.Jobs.logs, request) { (response: JobsLogsResponse) in
                try await sendLines(response.records, missing: response.missing, to: send)
            }
        },
    ]

    private static func streamLog(
        _ method: RPCMethod,
        _ call: RouteCall,
        to send: @escaping GatewayResponse.Send
    )
        async throws
    {
        var request = ReplicaLogsRequest.with {
            $0.names = call["name"].isEmpty ? [] : [call["name"]]
            $0.last = UInt32(call["last"]) ?? 100
            $0.follow = call["follow"] == "true"
        }
        if let since = try time("since", of: call) { request.since = since }
        if let until = try time("until", of: call) { request.until = until }
        let search: LogTextSearch? = try LogTextSearch(for: call["contains"], preparing: &request)
        try await call.stream(method, request) { (response: ReplicaLogsResponse) in
            let records: [ReplicaLogRecord] = try search?.add(response) ?? response.records
            try await sendLines(records, missing: response.missing, to: send)
        }
        if let search { try await sendLines(search.finish(), missing: [], to: send) }
    }

    private static func time(_ name: String, of call: RouteCall) throws -> Google_Protobuf_Timestamp? {
        guard !call[name].isEmpty else { return nil }
        guard let time = try? Google_Protobuf_Timestamp(jsonString: "\"\(call[name])\"") else {
            throw RPCError(.invalidArgument, "\(name) must be a time such as 2026-12-23T14:30:00Z")
        }
        return time
    }

    private static func sendLines(
        _ records: [ReplicaLogRecord],
        missing: [ClusterMissingNode],
        to send: GatewayResponse.Send
    )
        async throws
    {
        if !missing.isEmpty { try await send("missing", missing.record) }
        if !records.isEmpty { try await send("lines", JSONNode(records.json)) }
    }

    // MARK: Monitoring

    private static let monitoringRoutes: [Route] = [
        Route(method: "GET", path: "/metrics", summary: "Returns this node's Prometheus metrics.", content: .text) {
            let text = try await $0.call(Methods.Monitor.metrics, returning: MonitorMetricsResponse.self).text
            return GatewayResponse(body: .text(text, type: "text/plain; version=0.0.4; charset=utf-8"))
        },
        .json("GET", "/v1/metrics/targets", summary: "Lists the nodes for Prometheus's HTTP service discovery.") {
            call in
            try await call.nodes().compactMap { node -> JSONNode? in
                guard case .tcp(let host, _) = RPCAddress(node.hostAddress) else { return nil }
                let target = RPCAddress.tcp(host: host, port: call.gatewayPort).description
                return JSONNode(object: ["targets": [target], "labels": ["node": node.id]])
            }
        },
        .json(
            "GET",
            "/v1/apps/{name}/metrics",
            summary: "Returns an app's recent CPU, memory, requests, errors and latency.",
            parameters: [.init(name: "range", summary: "`hour` (the default) or `day`.")]
        ) { call in
            guard ["", "hour", "day"].contains(call["range"]) else {
                throw RPCError(.invalidArgument, "range must be hour or day")
            }
            let request = MonitorHistoryRequest.with {
                $0.app = call["name"]
                $0.range = call["range"] == "day" ? .day : .hour
            }
            return try await call.call(Methods.Monitor.history, request, returning: MonitorHistoryResponse.self)
        },
        .json("GET", "/v1/alerts", summary: "Lists the current alerts and their receivers.") { try await $0.alerts() },
        .json("GET", "/v1/risks", summary: "Lists what would stop or be lost if a node failed.") {
            try await $0.risks()
        },
        .events(
            "/v1/watch",
            summary: "Streams the state of the cluster for the dashboard. Its format may change in any release.",
            produce: Watch.run
        ),
    ]

    private static let sessionRoutes: [Route] = [
        .json("GET", "/v1/session", summary: "Returns the token's owner and the responding node.") { $0.session },
        .json("DELETE", "/v1/session", summary: "Ends a dashboard session.") { call in
            try await call.backend.endSession(token: call.token)
            return Outcome(name: call.owner.name, action: "logged_out")
        },
        .json("GET", "/v1/openapi.json", summary: "Returns this OpenAPI document.") { _ in OpenAPI.document },
    ]
}

/// The resources that both a route and ``Watch`` read.
extension RouteCall {
    private typealias Methods = StellarMethods

    var session: JSONNode {
        JSONNode(object: ["name": owner.name, "role": owner.role.rawValue, "apps": owner.apps, "node": backend.node])
    }

    fileprivate func app(named name: String) async throws -> ApplicationApp {
        let request = ApplicationGetRequest.with { $0.name = name }
        return try await call(Methods.Application.get, request, returning: ApplicationGetResponse.self).application
    }

    /// Runs a command about the app, service or replica in the path, and returns its app.
    fileprivate func app(after method: RPCMethod, _ request: some Message) async throws -> ApplicationApp {
        try await call(method, request, returning: Google_Protobuf_Empty.self)
        return try await app(named: String(self["name"].prefix { $0 != "." }))
    }

    func apps() async throws -> Gathered<ApplicationApp> {
        try await call(Methods.Application.list, returning: ApplicationListResponse.self).gathered
    }

    func jobs() async throws -> Gathered<JobsJob> {
        try await call(Methods.Jobs.list, returning: JobsListResponse.self).gathered
    }

    func volumes() async throws -> Gathered<VolumeVolume> {
        try await call(Methods.Volumes.list, returning: VolumeListResponse.self).gathered
    }

    func images() async throws -> Gathered<ImagesImage> {
        try await call(Methods.Images.list, returning: ImagesListResponse.self).gathered
    }

    func nodes() async throws -> [ClusterNode] {
        try await call(Methods.Cluster.nodes, returning: ClusterNodesResponse.self).nodes
    }

    func health() async throws -> ClusterHealthResponse {
        try await call(Methods.Cluster.health, returning: ClusterHealthResponse.self)
    }

    func waitingHosts() async throws -> Gathered<AccessWaitingHost> {
        let response = try await call(Methods.Access.status, returning: AccessStatusResponse.self)
        return Gathered(response.waiting, missing: response.missing)
    }

    func proxy() async throws -> ProxyStatusResponse {
        try await call(Methods.Proxy.status, returning: ProxyStatusResponse.self)
    }

    func alerts() async throws -> MonitorAlertsResponse {
        try await call(Methods.Monitor.alerts, returning: MonitorAlertsResponse.self)
    }

    func risks() async throws -> [MonitorRisk] {
        try await call(Methods.Monitor.risks, returning: MonitorRisksResponse.self).risks
    }
}
