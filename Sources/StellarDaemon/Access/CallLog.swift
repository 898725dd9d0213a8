import Logging
import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarRPC
import StellarState

/// One line in the log for each call of the API: who, from where, what, how long, and what came of it. Calls that change something
/// are there at level info, all others at debug.
struct CallLog: Sendable {
    var logger: Logger
    /// Whether the cluster is open: its callers have no names that were verified.
    var isOpen = false
    /// Gets what was changed beside apps, which report themselves.
    var events: EventLog?

    func ended(_ call: RPCServerCall, _ duration: Duration, _ error: RPCError?) {
        let (caller, method) = (call.caller, call.method)
        // A stranger is nobody, and must not fill the log.
        let isStranger = error?.code == .unauthenticated && caller.certificate == nil
        let level = isStranger ? .debug : Self.level(method, caller)
        // Most calls are neither logged nor reported.
        var name: String { "\(method.service.split(separator: ".").last ?? "")/\(method.name)" }
        var subject: String { String(decoding: call.subject.utf8.prefix(Self.maximumSubjectBytes), as: UTF8.self) }
        if error == nil, level == .info, !Self.reporting.contains(method.service), !Self.reading.contains(method) {
            let words = [name, subject, isOpen ? "from \(caller.address)" : "by \(caller.name)"]
            events?.add(Self.subject, words.filter { !$0.isEmpty }.joined(separator: " "))
        }
        guard logger.logLevel <= level else { return }
        var metadata: Logger.Metadata = [
            "method": "\(name)", "from": "\(caller.address)",
            "took": "\(GoDuration.format(.milliseconds(Int(duration / .milliseconds(1)))))",
        ]
        if !subject.isEmpty { metadata["about"] = "\(subject)" }
        if !isOpen { metadata["by"] = isStranger ? "unknown" : "\(caller.name)" }
        if caller.identity?.role == .node, let uri = call.metadata[Requester.header],
            let client = AccessIdentity(uri: uri)
        {
            metadata["for"] = "\(client)"
        }
        if let error { metadata["error"] = "\(error.code): \(error.message)" }
        logger.log(level: level, error == nil ? "done" : "failed", metadata: metadata)
    }

    /// Where an event of an app has the app.
    static let subject = "cluster"
    private static let reporting = [StellarMethods.Application.serviceName, StellarMethods.Replicas.serviceName]
    /// They change nothing, so they are no events. The log has them, as they show more than the role `view` may see.
    private static let reading: Set<RPCMethod> = [
        StellarMethods.Datastore.get, StellarMethods.Datastore.search, StellarMethods.Datastore.backup,
        StellarMethods.Datastore.sync, StellarMethods.Access.status, StellarMethods.Proxy.config,
        StellarMethods.Volumes.backup, StellarMethods.Scheduler.schedule,
    ]
    /// A caller chooses the text.
    private static let maximumSubjectBytes = 300

    private static func level(_ method: RPCMethod, _ caller: Caller) -> Logger.Level {
        // Each container's network plugin asks for its address.
        if caller.transport == .unix, method.service == StellarMethods.Network.serviceName { return .debug }
        // An admin's dashboard asks for waiting hosts every few seconds.
        if case .bearer = caller, method == StellarMethods.Access.status { return .debug }
        // Programs may send many messages a second.
        if method == StellarMethods.Events.publish { return .debug }
        let needed = MethodAccess.needed(for: method)
        return needed == .role(.deploy) || needed == .role(.admin) ? .info : .debug
    }
}
