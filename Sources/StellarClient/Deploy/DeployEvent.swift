package import StellarAPI
public import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// A step of a deploy or another change to an app.
public enum DeployEvent: Sendable, Hashable {
    /// A replica or a service has a new state.
    case status(Status)
    /// A node is pulling an image.
    case pull(Pull)
    /// A sentence for the user that is not about a state.
    case message(String)
    /// A sentence that the user should see even if progress is hidden.
    case warning(String)
    /// The files of a mount are being sent, by the mount's path in the project.
    case upload(source: String, sentBytes: UInt64, totalBytes: UInt64)
    /// An image is being built or pushed.
    case image(ImageEvent)

    /// The new state of a replica, or of a service that waits for a dependency or runs a step.
    public struct Status: Sendable, Hashable {
        /// The service, as `APP.SERVICE`.
        public var service: String
        /// The replica; nil if the event is about the whole service.
        public var replica: ContainerID?
        /// The replica's node, if it has one.
        public var node: String?
        /// The new state.
        public var state: ReplicaState
        /// The replica's version in a rolling update; nil if this event does not say.
        public var version: ReplicaVersion?
        /// The reason for a wait or a failure.
        public var reason: String?
        /// The last lines of output of a failed replica, oldest first.
        public var log: [String]
        /// Set if the new version serves, and only its watch is left. The event then stands for all of ``Live/services``.
        public var live: Live?
        package var restingState: String?

        fileprivate init(_ progress: ApplicationProgress, of id: ContainerID, state known: ReplicaState) {
            service = "\(id.app).\(id.service)"
            replica = id.isTemporary ? nil : id
            node = id.isTemporary ? nil : progress.node.nonEmpty
            state = known
            version = ReplicaVersion(rawValue: progress.version)
            reason = progress.message.nonEmpty
            log = progress.log
            restingState = known == .stopped ? progress.state : nil
        }

        /// Creates a value, as for a test.
        public init(
            service: String,
            replica: ContainerID? = nil,
            node: String? = nil,
            state: ReplicaState,
            reason: String? = nil,
            log: [String] = []
        ) {
            self.service = service
            self.replica = replica
            self.node = node
            self.state = state
            self.reason = reason
            self.log = log
        }
    }

    /// A new version that serves while the cluster watches it.
    ///
    /// The change can still fail. It can also succeed without this news, as when it has no watch or the app is slow to answer.
    public struct Live: Sendable, Hashable {
        /// The services that the change has started, as `APP.SERVICE`.
        public var services: [String]
        /// The URLs that have answered through the proxy, except those that lack a certificate or a DNS record.
        public var urls: [DeployResult.ServiceURL]
        /// The time until the watch ends.
        public var remainingWatch: Duration

        fileprivate init(_ live: ApplicationLive) {
            services = live.services
            urls = live.urls.map { DeployResult.ServiceURL($0) }
            remainingWatch = .milliseconds(live.remainingWatchMilliseconds)
        }

        /// Creates a value, as for a test.
        public init(services: [String], urls: [DeployResult.ServiceURL] = [], remainingWatch: Duration) {
            self.services = services
            self.urls = urls
            self.remainingWatch = remainingWatch
        }
    }

    /// The progress of an image, or of one of its layers, on one node.
    public struct Pull: Sendable, Hashable {
        /// The replica that needs the image.
        public var replica: ContainerID?
        /// The image's reference.
        public var image: String
        /// The node's name.
        public var node: String
        /// The layer's digest; nil if the event is about the whole image.
        public var layer: String?
        /// The current step.
        public var state: PullState
        /// The number of bytes processed so far.
        public var completedBytes: Int64
        /// The number of bytes to process; 0 if it is not known.
        public var totalBytes: Int64

        fileprivate init(_ progress: ApplicationProgress, state known: PullState) {
            replica = ContainerID(progress.replica)
            image = progress.image
            node = progress.node
            layer = progress.layer.nonEmpty
            state = known
            completedBytes = progress.offset
            totalBytes = progress.total
        }

        /// Creates a value, as for a test.
        public init(
            replica: ContainerID? = nil,
            image: String,
            node: String,
            layer: String? = nil,
            state: PullState,
            completedBytes: Int64,
            totalBytes: Int64
        ) {
            self.replica = replica
            self.image = image
            self.node = node
            self.layer = layer
            self.state = state
            self.completedBytes = completedBytes
            self.totalBytes = totalBytes
        }
    }

    init?(_ progress: ApplicationProgress) {
        if let service = progress.live.services.first {
            var status: Status = Status(service: service, state: .running)
            status.live = Live(progress.live)
            self = .status(status)
        } else if let state = PullState(rawValue: progress.layerStatus) {
            self = .pull(Pull(progress, state: state))
        } else if let id = ContainerID(progress.replica), let state = ReplicaState(apiWord: progress.state) {
            self = .status(Status(progress, of: id, state: state))
        } else {
            guard !progress.message.isEmpty else { return nil }
            self = .message(progress.message)
        }
    }
}

/// The result of a change to an app. Only a deploy and a rollback have more than warnings.
public struct DeployResult: Sendable, Hashable {
    /// An address at which the proxy serves a service.
    public struct ServiceURL: Sendable, Hashable {
        /// The service, as `APP.SERVICE`.
        public var service: String
        /// The URL, such as `https://shop.example.com`.
        public var url: String
        /// The HTTP status of a GET request (RFC 9110, section 15); nil if there was no request or no response.
        public var status: Int?

        fileprivate init(_ url: ApplicationResult.URL) {
            self.init(service: url.service, url: url.url, status: url.status == 0 ? nil : Int(url.status))
        }

        /// Creates a value, as for a test.
        public init(service: String, url: String, status: Int? = nil) {
            self.service = service
            self.url = url
            self.status = status
        }
    }

    /// The app's name.
    public var app: String
    /// The number of the app's current version in its history, counted from 1.
    public var version: Int
    /// The addresses at which the proxy serves the app.
    public var urls: [ServiceURL]
    /// Problems that did not make the deploy fail, such as a missing DNS record.
    public var warnings: [String]

    init(_ result: ApplicationResult) {
        app = result.app
        version = Int(result.version)
        urls = result.urls.map { ServiceURL($0) }
        warnings = result.warnings
    }

    /// Creates a value, as for a test.
    public init(app: String, version: Int, urls: [ServiceURL] = [], warnings: [String] = []) {
        self.app = app
        self.version = version
        self.urls = urls
        self.warnings = warnings
    }
}

/// A change that the cluster accepted, but that did not succeed.
public struct DeployError: LocalizedError, Sendable, Hashable, CustomStringConvertible {
    /// The state in which a change has left its app.
    public enum Outcome: String, Sendable, Codable {
        /// The change failed, and was neither rolled back nor stopped.
        case failed
        /// The previous version was restored.
        case rolledBack = "rolled_back"
        /// The new version failed, and was not rolled back. Some services may run it, and others the previous version.
        case stopped
        /// The change is saved, and continues when a node is back.
        case waitingForNode = "waiting_for_node"
        /// A newer command replaced this one before it had finished.
        case superseded

        init(_ outcome: ApplicationResult.Outcome) {
            self = ApplicationResult.outcomes.first { $0.value == outcome }?.key ?? .failed
        }
    }

    /// The commands that the error recommends.
    public var remedies: [Remedy] { cause.remedies }

    /// A replica or service that failed.
    public struct Failure: Sendable, Hashable {
        /// The replica's ID, or `APP.SERVICE` for a step or a URL. After a lost connection, it is the app's name.
        public var name: String
        /// The replica's node, if it is known.
        public var node: String?
        /// Why it failed.
        public var reason: String

        /// Creates a value, as for a test.
        public init(name: String, node: String? = nil, reason: String) {
            self.name = name
            self.node = node
            self.reason = reason
        }
    }

    /// The state in which the app was left.
    public var outcome: Outcome
    /// The replicas and services that failed; at most 100.
    public var failures: [Failure]
    /// The version that is now current, and the warnings.
    public var result: DeployResult
    /// The kind of the error, and its message with the suggested next step.
    public var cause: StellarError
    /// The message of the ``cause``.
    public var description: String { cause.message }
    /// The message of the ``cause``.
    public var errorDescription: String? { description }

    init(_ result: ApplicationResult, cause: StellarError) {
        outcome = Outcome(result.outcome)
        failures = result.failures.map { Failure(name: $0.name, node: $0.node.nonEmpty, reason: $0.reason) }
        self.result = DeployResult(result)
        self.cause = cause
    }

    /// Creates a value, as for a test.
    public init(outcome: Outcome, failures: [Failure] = [], result: DeployResult, cause: StellarError) {
        self.outcome = outcome
        self.failures = failures
        self.result = result
        self.cause = cause
    }
}

extension ApplicationResult {
    fileprivate static let outcomes: [DeployError.Outcome: Outcome] = [
        .failed: .failed, .rolledBack: .rolledBack, .stopped: .stopped, .waitingForNode: .waitingForNode,
        .superseded: .superseded,
    ]

    /// Converts a result back to its message, whose JSON form `sctl` shares with the HTTP API.
    package init(_ result: DeployResult, error: DeployError?) {
        self.init()
        app = result.app
        outcome = error.flatMap { Self.outcomes[$0.outcome] } ?? .succeeded
        version = UInt32(clamping: result.version)
        warnings = result.warnings
        urls = result.urls.map { url in
            .with { ($0.service, $0.url, $0.status) = (url.service, url.url, UInt32(clamping: url.status ?? 0)) }
        }
        failures = (error?.failures ?? []).map { failure in
            .with { ($0.name, $0.node, $0.reason) = (failure.name, failure.node ?? "", failure.reason) }
        }
    }
}
