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
    /// Receives an event for each change, except changes to apps, which emit their own events.
    package var events: EventLog?

    package init(logger: Logger, events: EventLog? = nil) {
        self.logger = logger
        self.events = events
    }

    package func ended(_ call: RPCServerCall, _ duration: Duration, _ error: RPCError?) {
        let (caller, method) = (call.caller, call.method)
        // Unauthenticated clients must not be able to flood the log.
        let isUnauthenticated = error?.code == .unauthenticated && caller.certificate == nil
        let level = isUnauthenticated ? .debug : Self.level(of: call)
        // Most calls are neither logged nor reported.
        var name: String { "\(method.service.split(separator: ".").last ?? "")/\(method.name)" }
        var subject: String { String(decoding: call.subject.utf8.prefix(Self.maximumSubjectBytes), as: UTF8.self) }
        // A download that is cut short has revealed data too.
        let hasActed =
            error == nil || method == StellarMethods.Volumes.backup && [.cancelled, .unavailable].contains(error?.code)
        if hasActed, level == .info, !Self.reporting.contains(method.service), !Self.reading.contains(method) {
            let words = [Self.actions[method] ?? "called \(name)", subject, "(by \(caller.name))"]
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
    /// The wording of events. Methods that are not listed appear under their API name.
    private static let actions: [RPCMethod: String] = [
        StellarMethods.Access.admit: "admitted node",
        StellarMethods.Access.changeWindow: "changed the admission window",
        StellarMethods.Access.createToken: "created a token",
        StellarMethods.Access.revokeToken: "revoked a token",
        StellarMethods.Access.grant: "granted access to",
        StellarMethods.Access.revoke: "revoked the access of",
        StellarMethods.Access.removeNode: "removed node",
        StellarMethods.Access.setSSHAddress: "recorded the SSH address of",
        StellarMethods.Access.changeGossipKey: "rotated the gossip key",
        StellarMethods.Access.changeAuthority: "rotated the certificate authority",
        StellarMethods.Backups.setup: "changed the backup settings",
        StellarMethods.Backups.run: "made a backup",
        StellarMethods.Backups.reinstate: "reinstated a replaced or removed node",
        StellarMethods.Backups.verify: "verified the backups",
        StellarMethods.Backups.restore: "restored a backup of",
        StellarMethods.Cluster.evict: "evicted node",
        StellarMethods.Cluster.label: "changed the labels of",
        StellarMethods.Cluster.forget: "forgot node",
        StellarMethods.Cluster.changeQuarantine: "reviewed quarantined changes",
        StellarMethods.Backups.restoreCluster: "ran a restore of the cluster",
        StellarMethods.Cluster.schedule: "changed the scheduling of",
        StellarMethods.Dashboard.publish: "changed the dashboard's host name",
        StellarMethods.Images.push: "pushed image",
        StellarMethods.Images.pull: "pulled image",
        StellarMethods.Images.delete: "removed image",
        StellarMethods.Images.prune: "pruned images",
        StellarMethods.Images.login: "logged in to registry",
        StellarMethods.Images.logout: "logged out of registry",
        StellarMethods.Jobs.start: "started job",
        StellarMethods.Monitor.addReceiver: "added an alert receiver",
        StellarMethods.Monitor.deleteReceiver: "removed alert receiver",
        StellarMethods.Monitor.testReceiver: "tested alert receiver",
        StellarMethods.Nameserver.create: "created DNS record",
        StellarMethods.Nameserver.delete: "deleted DNS record",
        StellarMethods.Proxy.setCertificate: "changed the certificate of",
        StellarMethods.Secrets.set: "set secret",
        StellarMethods.Secrets.delete: "deleted secret",
        StellarMethods.Volumes.backup: "downloaded the data of",
        StellarMethods.Volumes.create: "created volume",
        StellarMethods.Volumes.delete: "deleted volume",
        StellarMethods.Volumes.purge: "purged data of volume",
        StellarMethods.Volumes.undelete: "undeleted volume",
        StellarMethods.Volumes.rename: "renamed volume",
        StellarMethods.Volumes.copy: "copied the data of",
        StellarMethods.Volumes.move: "moved the data of",
        StellarMethods.Volumes.promote: "promoted a copy of",
        StellarMethods.Volumes.reset: "reset the data of",
        StellarMethods.Volumes.restore: "restored the data of",
    ]
    private static let reporting = [StellarMethods.Application.serviceName, StellarMethods.Replicas.serviceName]
    /// Read-only methods that emit no events. They are still logged, because they reveal more than the `view` role may
    /// see.
    package static let reading: Set<RPCMethod> = [
        StellarMethods.Backups.planRestore,
        StellarMethods.Access.status, StellarMethods.Proxy.config,
        StellarMethods.Backups.list,
        StellarMethods.Cluster.checkRemoval,
    ]
    /// The subject is truncated because the caller controls it.
    private static let maximumSubjectBytes = 300

    private static func level(of call: RPCServerCall) -> Logger.Level {
        let (caller, method) = (call.caller, call.method)
        // `sctl node drain` polls with requests that change nothing, and therefore have no subject.
        if method == StellarMethods.Cluster.schedule, call.subject.isEmpty { return .debug }
        // The network plugin makes these calls for every container.
        if caller.transport == .unix, method.service == StellarMethods.Network.serviceName { return .debug }
        // An admin's dashboard asks for waiting hosts every few seconds.
        if case .bearer = caller, method == StellarMethods.Access.status { return .debug }
        let needed = MethodAccess.needed(for: method)
        return needed == .role(.deploy) || needed == .role(.admin) ? .info : .debug
    }
}
