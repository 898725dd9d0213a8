/// A periodic test of whether a replica is healthy.
///
/// The replica's node runs the check. Traffic goes to the healthy replicas, and to the others only while there are none. An
/// unhealthy replica keeps running, unless its service has ``Service/restartsUnhealthy``. ``HealthTracker`` implements the
/// state transitions.
public struct HealthCheck: Sendable, Hashable {
    /// The test that a health check runs.
    public enum Probe: Sendable, Hashable {
        /// Runs a command in the container. The probe succeeds if the command exits with status 0.
        case exec(command: [String])
        /// Connects to a TCP port. The probe succeeds if the connection is accepted.
        case tcp(port: UInt16)
        /// Sends an HTTP GET request. The probe succeeds if the response has the expected status and body.
        case http(Request)
        /// Calls the standard gRPC health service, `grpc.health.v1`. An empty `service` checks the whole server.
        case grpc(port: UInt16, service: String)
        /// Disables health checks, including the one defined in the image.
        case none

        /// Returns a probe that sends a GET request and accepts any status from 200 to 399.
        public static func http(port: UInt16, path: String) -> Probe { .http(Request(port: port, path: path)) }
    }

    /// The request that an HTTP probe sends, and the response that it expects.
    public struct Request: Sendable, Hashable {
        /// The port in the container, from 1 to 65535.
        public var port: UInt16
        /// The URL path, including any query. It must start with `/`.
        public var path: String
        /// Additional request headers, by name.
        public var headers: [String: String]
        /// The status codes that count as healthy, within 100 to 599.
        public var status: ClosedRange<Int>
        /// Text that must appear in the first 64 KiB of the response body, up to 1024 bytes. Empty accepts any body.
        public var body: String

        /// The default for ``status``: any success or redirect.
        public static let defaultStatus = 200...399

        /// Creates an HTTP probe request.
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

    /// The test to run.
    public var probe: Probe
    /// The time from the end of one probe to the start of the next, from 100 ms to 24 hours.
    public var interval: Duration
    /// The timeout for each probe, from 100 ms to 24 hours.
    public var timeout: Duration
    /// Extra time for a new replica to become healthy, up to 24 hours.
    ///
    /// A replica that has never passed a probe becomes unhealthy after `startPeriod + retries × interval`.
    public var startPeriod: Duration
    /// The time between probes while a replica is starting, from 100 ms to 24 hours. It is capped at ``interval``.
    public var startInterval: Duration
    /// The number of consecutive failures that make a healthy replica unhealthy, from 1 to 1000.
    public var retries: Int
    /// Whether this is the implicit readiness check, which ends at its first success and never restarts a replica.
    package var isReadinessOnly = false

    /// The default for ``interval``: 30 seconds, as in Docker.
    public static let defaultInterval = Duration.seconds(30)
    /// The default for ``timeout``: 5 seconds. This detects a hung probe sooner than Docker's 30 seconds.
    public static let defaultTimeout = Duration.seconds(5)
    /// The default for ``startInterval``: 1 second, so that a new replica receives traffic soon after it is ready.
    public static let defaultStartInterval = Duration.seconds(1)
    /// The default for ``retries``: 3, as in Docker.
    public static let defaultRetries = 3

    /// Creates a health check. ``App/validate()`` checks its values.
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
