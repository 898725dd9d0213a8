package import StellarAPI
import StellarCore
import StellarPlanning
package import StellarState
import SwiftProtobuf

extension ClusterSnapshot {
    /// How long the failure of a deploy or of an unscheduled job counts as current, in seconds.
    private static let failureLifetime = day
    /// How many seconds late a scheduled run may be.
    private static let scheduleTolerance: Int64 = 120
    /// How long an out-of-memory kill or a proxy crash counts as current, in seconds. Repeats within this time are one alert.
    private static let killLifetime: Int64 = 3600
    private static let day: Int64 = 24 * 3600

    /// The cluster's current problems, the most severe first.
    package var alerts: [Alert] {
        let ofNodes: [Alert] = nodeAlerts + runtimeAlerts + hostAlerts + forkAlerts + diskAlerts + proxyAlerts
        let all =
            ofNodes + memoryAlerts + services.compactMap(alert) + siteAlerts + deployAlerts
            + jobs.compactMap(alert) + volumeAlerts + backupAlerts + certificateAlerts + receiverAlerts
        return Alert.Severity.allCases.reversed().flatMap { severity in all.filter { $0.severity == severity } }
    }

    /// The nodes that are down unexpectedly. Drained nodes are excluded.
    private var lostNodes: [NodeState] { nodes.filter { !$0.isUp && !$0.isDraining } }

    /// A node cannot tell a dead peer from an unreachable one. If it has lost several, and with them the majority, a
    /// partition is the likelier cause.
    private var isCutOff: Bool { lostNodes.count >= max(2, nodes.count(where: \.isUp)) }

    private var nodeAlerts: [Alert] {
        let down = lostNodes
        guard !isCutOff else {
            let upCount = nodes.count(where: \.isUp)
            let names = down.prefix(10).map(\.name).joined(separator: ", ") + (down.count > 10 ? " and others" : "")
            let summary =
                "\(node) can reach only \(upCount) of \(nodes.count) nodes. "
                + "The network is partitioned, or \(names) are down."
            return [
                Alert(
                    kind: Alert.partition,
                    subject: "cluster",
                    severity: .critical,
                    summary: summary,
                    hint: "\(Remedy("node", "list"))"
                )
            ]
        }
        return down.map {
            let state = $0.status == .left ? "has shut down or left the cluster" : "is down or unreachable"
            return Alert(
                kind: Alert.nodeDown,
                subject: $0.name,
                severity: .critical,
                summary: "Node \($0.name) \(state).",
                hint: "\(Remedy("node", "list"))"
            )
        }
    }

    private var runtimeAlerts: [Alert] {
        nodes.filter { $0.isUp && $0.cannotListContainers && !$0.isDraining }.map {
            Alert(
                kind: Alert.runtimeDown,
                subject: $0.name,
                severity: .critical,
                summary: "Node \($0.name) \(StatusFault.runtime.explanation), so their state is unknown.",
                hint: "\(Remedy("cluster", "health"))"
            )
        }
    }

    private var hostAlerts: [Alert] {
        nodes.compactMap { node -> Alert? in
            guard let problem = hostProblems[node.name]?.first, !node.isDraining else { return nil }
            return Alert(
                kind: Alert.hostProblem,
                subject: node.name,
                severity: .critical,
                summary: "On \(node.name), \(problem)",
                hint: "\(Remedy("cluster", "health"))"
            )
        }
    }

    private var forkAlerts: [Alert] {
        forks.map { node in
            Alert(
                kind: Alert.diskCopied,
                subject: node,
                severity: .critical,
                summary: "The disk of \(node) was copied to another machine, or reverted to a snapshot",
                hint: "\(Remedy("cluster", "health"))"
            )
        }
    }

    private var proxyAlerts: [Alert] {
        nodes.compactMap { node -> Alert? in
            guard let time = proxyCrashes[node.name], Int64(time) > now - Self.killLifetime else { return nil }
            return Alert(
                kind: Alert.proxyCrashed,
                subject: node.name,
                severity: .warning,
                summary: "The proxy on \(node.name) crashed and dropped its connections.",
                hint: "\(Remedy("events"))"
            )
        }
    }

    private var diskAlerts: [Alert] {
        nodes.compactMap { node in
            guard let free = node.cannotWrite ? 0 : node.freeDiskPercent else { return nil }
            let state = node.cannotWrite ? "is full or read-only" : "has \(free)% of its space or inodes left"
            return Alert(
                kind: Alert.diskFull,
                subject: node.name,
                severity: free < 3 ? .critical : .warning,
                summary: "The disk of \(node.name) \(state).",
                hint: "\(Remedy("cluster", "health", "--disk"))"
            )
        }
    }

    private func alert(_ service: ServiceState) -> Alert? {
        let ready = service.count(.ready)
        let wanted = service.desiredCount
        guard ready < wanted else { return nil }
        let isStarting = ready + service.count(.starting) == wanted
        let isCrashing = service.count(.crashing) > 0
        let unknown = service.count(.unknown)
        let isCertain = ready == 0 ? unknown == 0 : ready + unknown < wanted
        let state = isStarting ? "is starting" : "\(isCertain ? "is" : "may be") \(ready == 0 ? "down" : "degraded")"
        let counts = "\(ready) of \(wanted) \(wanted == 1 ? "replica" : "replicas")"
        let summary =
            if isCrashing {
                "\(service.name) keeps crashing."
            } else if isCutOff {
                "\(node) can reach \(counts) of \(service.name)."
            } else if ready + service.count(.unhealthy) == wanted {
                "\(service.name) fails its health check: \(counts) healthy."
                    + (service.spec.restartsUnhealthy
                        ? ""
                        : " To restart replicas that were healthy before, set restart_unhealthy (under x-stellar).")
            } else {
                "\(service.name) \(state): \(counts) ready\(unknown == 0 ? "" : ", \(unknown) unknown")."
            }
        return Alert(
            kind: isCrashing ? Alert.crashLoop : Alert.replicasMissing,
            subject: service.name,
            severity: isStarting ? .info : ready == 0 ? .critical : .warning,
            summary: summary,
            hint: "\(Remedy("why", service.name))",
            app: service.app
        )
    }

    private var siteAlerts: [Alert] {
        // A service without a ready replica has its own alert.
        failingSites.filter { site in
            !services.contains {
                $0.app == site.app && $0.spec.isExposed && $0.desiredCount > 0 && $0.count(.ready) == 0
            }
        }.map { app, recentDeploy in
            Alert(
                kind: Alert.siteFailing,
                subject: app,
                severity: .critical,
                summary: "Most visitors of \(app) get a server error." + (recentDeploy.map { " \($0)" } ?? ""),
                hint: "\(Remedy("why", app))",
                app: app
            )
        }
    }

    private var memoryAlerts: [Alert] {
        serviceNames.compactMap { name -> Alert? in
            guard let time = outOfMemoryKills[name]?.map(\.time).max(), time > now - Self.killLifetime else {
                return nil
            }
            return Alert(
                kind: Alert.outOfMemory,
                subject: name,
                severity: .warning,
                summary: "\(name) ran out of memory, and the kernel killed one of its processes.",
                hint: "\(Remedy("why", name))",
                app: String(name.prefix { $0 != "." })
            )
        }
    }

    private var deployAlerts: [Alert] {
        failedDeploys.compactMap(alert) + lostDeploys.map(alert(aboutLost:)) + removalAlerts
            + removedDeploys.compactMap(alert(aboutRemoved:))
    }

    private var removalAlerts: [Alert] {
        lostRemovals.sorted(by: <).map { app, node in
            Alert(
                kind: Alert.removalLost,
                subject: app,
                severity: .warning,
                summary:
                    "\(app) was removed on \(node), but still exists. Another node changed the app later, without knowing about that. "
                    + "Remove it again, or deploy it to keep it.",
                hint: "\(Remedy("history", app))",
                app: app
            )
        }
    }

    private func alert(aboutLost revision: Revision) -> Alert {
        let app = revision.release.app.name
        let exposed = exposedByLoss[app, default: []].joined(separator: ", ")
        let ports =
            exposed.isEmpty ? "" : "Unlike in that version, ports of \(exposed) are public (see: \(Remedy("ports"))). "
        let advice =
            "\(ports)Deploy the version that you want" + (revision.changesCode ? "." : ", or repeat its command.")
        return lossAlert(revision, action: "changed", advice: advice, hint: "\(Remedy("history", app))")
    }

    private func alert(aboutRemoved revision: Revision) -> Alert? {
        guard revision.time > now - Self.failureLifetime else { return nil }
        let advice = "Deploy it again if you still need it."
        return lossAlert(
            revision,
            action: "removed",
            advice: advice,
            hint: "\(Remedy("events", revision.release.app.name))"
        )
    }

    /// - Parameter action: What the other node did to the app, in the past tense.
    private func lossAlert(_ revision: Revision, action: String, advice: String, hint: String) -> Alert {
        let app = revision.release.app.name
        return Alert(
            kind: Alert.deployLost,
            subject: app,
            severity: .warning,
            summary:
                "Version \(revision.number) of \(app), made on \(revision.node), was lost. "
                + "Another node \(action) the app without knowing about it. \(advice)",
            hint: hint,
            app: app
        )
    }

    private func alert(_ deploy: FailedDeploy) -> Alert? {
        guard deploy.isStopped || deploy.time > now - Self.failureLifetime else { return nil }
        let outcome = deploy.isStopped ? "was not rolled back" : "was rolled back"
        return Alert(
            kind: deploy.isStopped ? Alert.deployStopped : Alert.deployFailed,
            subject: deploy.app,
            severity: .warning,
            summary: "The last deploy of \(deploy.app) failed and \(outcome).",
            hint: "\(Remedy("why", deploy.app))",
            app: deploy.app
        )
    }

    private func alert(_ job: JobsJob) -> Alert? {
        func alert(_ kind: String, summary: String, hint: String) -> Alert {
            let app = String(job.name.prefix { $0 != "." })
            return Alert(kind: kind, subject: job.name, severity: .warning, summary: summary, hint: hint, app: app)
        }
        guard !job.stopped else { return nil }
        // The last report of a node that died during a run says so forever.
        let isRunning = job.runs.prefix(1).contains { run in
            run.state == JobRun.State.running.rawValue && nodes.contains { $0.name == run.node && $0.isUp }
        }
        if job.hasNextRun, job.nextRun.seconds < now - Self.scheduleTolerance, !isRunning {
            return alert(
                Alert.jobMissed,
                summary: "The job \(job.name) missed a scheduled run.",
                hint: "\(Remedy("jobs", "list"))"
            )
        }
        guard let last = job.runs.first(where: \.hasFinishedAt), last.state == JobRun.State.failed.rawValue,
            !job.schedule.isEmpty || last.finishedAt.seconds > now - Self.failureLifetime
        else { return nil }
        return alert(
            Alert.jobFailed,
            summary: "The last run of the job \(job.name) failed.",
            hint: "\(Remedy("jobs", "logs", job.name))"
        )
    }

    private var volumeAlerts: [Alert] {
        volumes.compactMap { report, standby in
            let name = "\(report.volume)"
            func alert(_ kind: String, _ severity: Alert.Severity, summary: String) -> Alert {
                let hint = "\(Remedy("volumes", "list", name))"
                return Alert(
                    kind: kind,
                    subject: name,
                    severity: severity,
                    summary: summary,
                    hint: hint,
                    app: report.volume.app
                )
            }
            switch report.condition {
            case .missing:
                return alert(Alert.volumeUnusable, .critical, summary: "Volume \(name) is missing from its disk.")
            case .conflict:
                return alert(Alert.volumeUnusable, .critical, summary: "Volume \(name) has no single primary copy.")
            default:
                return report.standbyWarning(standby, now: now).map {
                    alert(Alert.standbyOverdue, .warning, summary: "V\($0.dropFirst()).")
                }
            }
        }
    }

    private var backupAlerts: [Alert] {
        guard let backups, let problem = backups.problem(now: now) else { return [] }
        let isCritical = backups.isOverdue(now: now) || backups.outcomes[.damage] != nil
        return [
            Alert(
                kind: Alert.backupFailed,
                subject: "cluster",
                severity: isCritical ? .critical : .warning,
                summary: "\(problem) \(backups.summary(now: now))",
                hint: "\(Remedy("backups", "list"))"
            )
        ]
    }

    private var certificateAlerts: [Alert] { missingCertificateAlerts + expiringCertificateAlerts }

    private var missingCertificateAlerts: [Alert] {
        certificateErrors.sorted { $0.key < $1.key }.compactMap { host, reason in
            guard certificates[host] == nil else { return nil }
            return Alert(
                kind: Alert.certificateMissing,
                subject: host,
                severity: .critical,
                summary: "\(host) has no certificate: \(reason).",
                hint: "\(Remedy("cluster", "health"))"
            )
        }
    }

    private var expiringCertificateAlerts: [Alert] {
        certificates.sorted { $0.key < $1.key }.compactMap { host, period in
            let (left, lifetime) = (period.upperBound - now, period.upperBound - period.lowerBound)
            // Caddy renews a certificate when a third of its lifetime is left, so renewal has been failing for a while.
            guard left < min(14 * Self.day, lifetime / 6) else { return nil }
            let days = left / Self.day
            let time = left <= 0 ? "has expired" : days < 2 ? "expires within two days" : "expires in \(days) days"
            return Alert(
                kind: Alert.certificateExpiring,
                subject: host,
                severity: days < 2 ? .critical : .warning,
                summary: "The certificate of \(host) \(time).",
                hint: "\(Remedy("proxy", "list", "--certs"))"
            )
        }
    }

    private var receiverAlerts: [Alert] {
        failingReceivers.map {
            Alert(
                kind: Alert.deliveryFailed,
                subject: $0,
                severity: .warning,
                summary: "Alerts cannot be delivered to \($0).",
                hint: "\(Remedy("alerts", "list"))"
            )
        }
    }
}

/// The kinds of alerts. `make reference` copies their comments to `Docs/Reference/Metrics.md`.
extension Alert {
    /// Critical. A node is down or unreachable, or its daemon has been stopped for over a minute. Drained nodes are
    /// excluded. If the node is gone permanently, run `sctl node remove --gone NODE`.
    static let nodeDown = "node_down"
    /// Critical. A node cannot list its containers, usually because containerd is down or hangs. Drained nodes are excluded.
    static let runtimeDown = "runtime_down"
    /// Critical. A check of `stellar doctor` fails on a node, for example because a firewall blocks containers or a program is
    /// missing. Each node runs them once a minute. Drained nodes are excluded.
    static let hostProblem = "host_problem"
    /// Critical. Another machine has run with a copy of a node's disk, or the disk was reverted to a snapshot. It ends with
    /// `sctl node uncordon NODE --reinstate`.
    static let diskCopied = "disk_copied"
    /// Critical. The reporting node has lost contact with two or more nodes, and no longer has a majority.
    static let partition = "partition"
    /// Warning. Some replicas of a service are not ready, or fail their health check. Critical if none is ready, and info while they are only
    /// starting.
    static let replicasMissing = "replicas_missing"
    /// Critical. For about a minute, most visits to an app have got a server error (5xx), on most of the pages visited, or on
    /// a home page that used to work. Only the home page and pages that have worked before count, so scanners don't. Paths that
    /// differ only in segments with digits are one page. Clears when visits succeed again.
    static let siteFailing = "site_failing"
    /// Warning. A replica crashed 3 times in 10 minutes, or keeps crashing within seconds. Critical if no replica is ready.
    /// Clears after 5 minutes without a restart.
    static let crashLoop = "crash_loop"
    /// Warning. The kernel killed a process of a service or job for lack of memory. Clears after an hour without a kill.
    static let outOfMemory = "out_of_memory"
    /// Warning. A node's proxy exited unexpectedly or stopped responding. Clears after an hour without a crash.
    static let proxyCrashed = "proxy_crashed"
    /// Warning. A deploy failed, and was rolled back. Clears at the next deploy or rollback, or after 24 hours.
    static let deployFailed = "deploy_failed"
    /// Warning. A deploy or rollback failed, and stopped without going back. Clears at the next deploy or rollback.
    static let deployStopped = "deploy_stopped"
    /// Warning. A deploy, rollback or restore was displaced by a concurrent one or by a removal, for example during a network
    /// partition. Clears at the next deploy or rollback. If the app was removed, it also clears 24 hours after the deploy.
    static let deployLost = "deploy_lost"
    /// Warning. An app was removed, but a concurrent deploy has kept it. Clears at the next deploy, rollback or removal.
    static let removalLost = "removal_lost"
    /// Warning. A job's last run failed. If the job has no schedule, the alert clears after 24 hours.
    static let jobFailed = "job_failed"
    /// Warning. A scheduled run is over 2 minutes late.
    static let jobMissed = "job_missed"
    /// Warning. A standby copy missed two updates.
    static let standbyOverdue = "standby_overdue"
    /// Critical. A volume is missing from its disk, or has conflicting primaries.
    static let volumeUnusable = "volume_unusable"
    /// Warning. The last backup was not complete, or the nightly maintenance failed. Critical if stored data is damaged, or
    /// if a complete backup is 12 hours late.
    static let backupFailed = "backup_failed"
    /// Warning. The file system of the data directory or of `/var/lib/containerd` has under 10% free space, or too
    /// little for a new build of the largest image in use. Critical under 3%, or if the node cannot write to it.
    static let diskFull = "disk_full"
    /// Warning. A certificate has under 14 days left, or a sixth of its lifetime if that is shorter. Critical under 2
    /// days. Certificates from the cluster's own CA are excluded.
    static let certificateExpiring = "certificate_expiring"
    /// Critical. A public host name has no certificate because the order failed, for example because DNS points to
    /// another host. Names under a wildcard are excluded.
    static let certificateMissing = "certificate_missing"
    /// Warning. The last notification could not be delivered to a receiver.
    static let deliveryFailed = "delivery_failed"
    /// Info. A service's tag has a newer image. It is sent once to each receiver, and is not listed as a problem.
    static let imageUpdate = "image_update"
    /// Warning. An admin login was granted, or a node joined, within the last hour. It is sent once to each receiver, and is not
    /// listed as a problem.
    static let newAccess = "new_access"

    var isNotice: Bool { kind == Self.imageUpdate || kind == Self.newAccess }

    /// Returns nil unless the credential is new, and controls the whole cluster.
    init?(aboutNew credential: AccessCredential, now: Int64) {
        guard let role = AccessRole(rawValue: credential.role), role.includes(.admin),
            credential.created.seconds > now - 3600
        else { return nil }
        self.init(
            kind: Self.newAccess,
            subject: "\(credential.name)@\(credential.fingerprint.prefix(8))",
            severity: .warning,
            summary: role == .node
                ? "The node \(credential.name) has joined the cluster."
                : "The admin login \(credential.name) was granted by \(credential.createdBy).",
            hint: "\(Remedy("access", "list"))"
        )
    }

    package var message: MonitorAlert {
        .with {
            $0.kind = kind
            $0.subject = subject
            $0.severity = severity.rawValue
            $0.summary = summary
            $0.hint = hint
            $0.app = app ?? ""
        }
    }
}
