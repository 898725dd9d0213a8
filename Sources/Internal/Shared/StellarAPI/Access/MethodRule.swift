package import StellarRPC
import SwiftProtobuf

/// Everything that the daemon and its clients must know about one API method, apart from its handler.
///
/// Each method has one row, in the file of its service in `Rules`. Only nodes can call a method that has none.
package struct MethodRule: Sendable {
    /// Whether a method reads or changes, and the text of the cluster event that records a call. The subject follows the text.
    package enum Effect: Sendable {
        case reads
        /// Hands out users' data, so a call is recorded even if it is cut short.
        case downloads(String)
        case changes(String)
        /// Changes something that has events of its own, such as an app, or that needs none.
        case changesWithoutEvent

        package var event: String? {
            switch self {
            case .downloads(let text), .changes(let text): text
            case .reads, .changesWithoutEvent: nil
            }
        }
    }

    /// What a call is about, which decides whether a login that is limited to some apps may make it.
    package enum Scope: Sendable {
        /// The whole cluster. Such a login is refused.
        case cluster
        /// Nothing that such a login may not see, once the filter or the handler has removed the other apps.
        case open
        /// The app, service, replica or volume that is the call's subject.
        case subject
        /// These apps, or parts of apps. An empty list means all apps.
        case named(RequestValue<[String]>)

        static func app<Request: Message>(_ name: @escaping @Sendable (Request) -> String) -> Scope {
            .apps { (request: Request) -> [String] in [name(request)] }
        }

        static func apps<Request: Message>(_ names: @escaping @Sendable (Request) -> [String]) -> Scope {
            .named(.of(names))
        }
    }

    package enum Flag: Sendable {
        /// The call streams a lot of data, so its receive windows grow to fit the link.
        case bulk
        /// A bulk call that is often open while the node is idle, so the daemon keeps no large buffers for it.
        case oftenIdle
        /// The call may use the disk's reserve.
        case freesSpace
        /// The call warns if the node cannot reach most of the cluster, whether or not it succeeds.
        case warnsInMinority
        /// A read that a replaced or removed node refuses too. That node sees the rest of its cluster as down, so its answer would
        /// be out of date, and the recovery that it recommends would lose the cluster's newer writes.
        case readsAppState
        /// A read that leads up to a change, and that a replaced or removed node refuses like the change.
        case preparesChange
        /// A change that a replaced or removed node still makes.
        case servedWhenRetired
        /// The call carries a secret, although its role is only `view`.
        case carriesSecret
        /// A call without a subject is routine: it has no event, and is logged at debug level.
        case quietWithoutSubject
        /// A call on a Unix socket is routine.
        case quietOnUnixSocket
        /// A call through the HTTP API is routine.
        case quietWithBearerToken
    }

    /// How a replaced or removed node answers a client.
    package enum RetiredAnswer: Sendable {
        case serves, refusesRead, refusesChange
    }

    package let method: RPCMethod
    package let access: MethodAccess
    package let effect: Effect
    /// What the log and the event name as the call's target. It must never contain a secret.
    package let subject: RequestValue<String>?
    package let scope: Scope
    package let filter: ResponseFilter?
    package let flags: Set<Flag>

    init(
        _ method: RPCMethod,
        _ access: MethodAccess,
        _ effect: Effect,
        subject: RequestValue<String>? = nil,
        scope: Scope = .cluster,
        filter: ResponseFilter? = nil,
        flags: Set<Flag> = []
    ) {
        self.method = method
        self.access = access
        self.effect = effect
        self.subject = subject
        self.scope = scope
        self.filter = filter
        self.flags = flags
    }

    /// Whether the method needs the `deploy` or the `admin` role.
    package var isForOperators: Bool { access == .role(.deploy) || access == .role(.admin) }

    /// Whether a client must verify the node before the call; see `RotationCheck`.
    package var mayCarrySecret: Bool {
        access != .everyone && access != .role(.view) || flags.contains(.carriesSecret)
    }

    package var retiredAnswer: RetiredAnswer {
        if flags.contains(.readsAppState) { return .refusesRead }
        if flags.contains(.preparesChange) { return .refusesChange }
        switch effect {
        case .reads, .downloads: return .serves
        case .changes, .changesWithoutEvent:
            return isForOperators && !flags.contains(.servedWhenRetired) ? .refusesChange : .serves
        }
    }
}

extension MethodRule {
    package static let all: [MethodRule] = Array(
        [accessRules, appRules, clusterRules, dataRules, peerRules, trafficRules].joined()
    )

    package static let bulkMethods: Set<RPCMethod> = Set(all.filter { $0.flags.contains(.bulk) }.map(\.method))

    private static let byPath: [String: MethodRule] = Dictionary(uniqueKeysWithValues: all.map { ($0.method.path, $0) })

    /// Returns a method's row, or a rule that admits only nodes if it has none.
    package static func of(_ method: RPCMethod) -> MethodRule {
        byPath[method.path] ?? MethodRule(method, .role(.node), .changesWithoutEvent)
    }
}
