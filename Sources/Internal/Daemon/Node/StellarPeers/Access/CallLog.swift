package import Logging
import StellarAPI
import StellarCore
import StellarOrchestrator
package import StellarRPC
package import StellarState

/// Logs one line per API call, with the caller, address, method, duration and result. Calls that need the `deploy` or
/// `admin` role are logged at info level, and others at debug level.
package struct CallLog: Sendable {
    package var logger: Logger
    /// Receives an event for each call whose method's `MethodRule` has one.
    package var events: EventLog?

    package init(logger: Logger, events: EventLog? = nil) {
        self.logger = logger
        self.events = events
    }

    package func ended(_ call: RPCServerCall, _ duration: Duration, _ error: RPCError?) {
        let (caller, method) = (call.caller, call.method)
        let rule: MethodRule = .of(method)
        // Unauthenticated clients must not be able to flood the log.
        let isUnauthenticated = error?.code == .unauthenticated && caller.certificate == nil
        let level = isUnauthenticated ? .debug : Self.level(of: call, under: rule)
        // Most calls are neither logged nor reported.
        var name: String { "\(method.service.split(separator: ".").last ?? "")/\(method.name)" }
        var subject: String { String(decoding: call.subject.utf8.prefix(Self.maximumSubjectBytes), as: UTF8.self) }
        if level == .info, let event = rule.effect.event, Self.hasActed(rule.effect, endingWith: error) {
            let words: [String] = [event, subject, "(by \(caller.name))"]
            events?.add(
                .call,
                of: Self.subject,
                words.filter { !$0.isEmpty }.joined(separator: " "),
                fields: ["method": name, "name": subject, "user": caller.name]
            )
        }
        guard logger.logLevel <= level else { return }
        var metadata: Logger.Metadata = [
            "method": "\(name)", "from": "\(caller.address)",
            "took": "\(GoDuration.format(.milliseconds(Int(duration / .milliseconds(1)))))",
        ]
        if !subject.isEmpty { metadata["about"] = "\(subject)" }
        metadata["by"] = isUnauthenticated ? "unknown" : "\(caller.name)"
        if caller.identity?.role == .node, let uri = call.metadata[Requester.header],
            let client = AccessIdentity(uri: uri)
        {
            metadata["for"] = "\(client)"
        }
        if let error { metadata["error"] = "\(error.code): \(error.message)" }
        logger.log(level: level, error == nil ? "done" : "failed", metadata: metadata)
    }

    /// The subject of cluster events, used in place of an app name.
    package static let subject = "cluster"
    /// The subject is truncated because the caller controls it.
    private static let maximumSubjectBytes = 300

    private static func level(of call: RPCServerCall, under rule: MethodRule) -> Logger.Level {
        guard rule.isForOperators else { return .debug }
        if rule.flags.contains(.quietWithoutSubject), call.subject.isEmpty { return .debug }
        if rule.flags.contains(.quietOnUnixSocket), call.caller.transport == .unix { return .debug }
        if rule.flags.contains(.quietWithBearerToken), case .bearer = call.caller { return .debug }
        return .info
    }

    private static func hasActed(_ effect: MethodRule.Effect, endingWith error: RPCError?) -> Bool {
        guard let error else { return true }
        // A download that is cut short has revealed data too.
        guard case .downloads = effect else { return false }
        return error.code == .cancelled || error.code == .unavailable
    }
}
