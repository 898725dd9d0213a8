/// A check of whether a replica works.
///
/// The replica's node runs it. Only a healthy replica gets requests by the service's name, by the proxy and by published ports;
/// one that is unhealthy is restarted, if its ``RestartPolicy`` allows. ``HealthTracker`` has the rules.
public struct HealthCheck: Sendable, Hashable {
    /// What a check does.
    public enum Probe: Sendable, Hashable {
        /// Runs a command in the container; exit status 0 is healthy.
        case exec(command: [String])
        /// Connects to a port; an accepted connection is healthy.
        case tcp(port: UInt16)
        /// Sends a GET request; the response decides.
        case http(Request)
        /// Asks the standard health service of gRPC (grpc.health.v1) for a service; an empty name is the whole server.
        case grpc(port: UInt16, service: String)
        /// No check, not even the image's own.
        case none

        /// A GET request that needs nothing but a status from 200 to 399.
        public static func http(port: UInt16, path: String) -> Probe { .http(Request(port: port, path: path)) }
    }

    /// An HTTP request, and which response is healthy.
    public struct Request: Sendable, Hashable {
        /// The port of the replica.
        public var port: UInt16
        /// The path of the URL, with the query.
        public var path: String
        /// Further headers of the request, by name.
        public var headers: [String: String]
        /// The statuses that are healthy.
        public var status: ClosedRange<Int>
        /// A text that the first 64 KiB of the response's body have to contain; empty for any body.
        public var body: String

        /// The default of ``status``: whatever is no error.
        public static let defaultStatus = 200...399

        /// Creates a request.
        public init(
            port: UInt16,
            path: String = "/",
            headers: [String: String] = [:],
            status: ClosedRange<Int> = Request.defaultStatus,
            body: String = ""
        ) {
            self.port = port
            self.path = path
            self.headers = headers
            self.status = status
            self.body = body
        }
    }

    /// What the check does.
    public var probe: Probe
    /// The time from the end of one probe to the next, 100 ms to 24 h.
    public var interval: Duration
    /// The time limit of one probe, 100 ms to 24 h.
    public var timeout: Duration
    /// How much longer than ``retries`` times ``interval`` a replica has until it is healthy for the first time, up to 24 h.
    public var startPeriod: Duration
    /// The time from one probe to the next until the first success, 100 ms to 24 h; never longer than ``interval``.
    public var startInterval: Duration
    /// Failures in a row that make a healthy replica unhealthy, 1 to 1000.
    public var retries: Int
    /// Whether this is the implicit readiness check, which ends at its first success and never restarts a replica.
    package var isReadinessOnly = false

    /// The default of ``interval``, as in Docker.
    public static let defaultInterval = Duration.seconds(30)
    /// The default of ``timeout``: Docker's 30 s would hide a probe that hangs.
    public static let defaultTimeout = Duration.seconds(5)
    /// The default of ``startInterval``: a new replica gets requests soon after it can serve them.
    public static let defaultStartInterval = Duration.seconds(1)
    /// The default of ``retries``, as in Docker.
    public static let defaultRetries = 3

    /// Creates a check.
    public init(
        probe: Probe,
        interval: Duration = HealthCheck.defaultInterval,
        timeout: Duration = HealthCheck.defaultTimeout,
        startPeriod: Duration = .zero,
        startInterval: Duration = HealthCheck.defaultStartInterval,
        retries: Int = HealthCheck.defaultRetries
    ) {
        self.probe = probe
        self.interval = interval
        self.timeout = timeout
        self.startPeriod = startPeriod
        self.startInterval = startInterval
        self.retries = retries
    }
}
