import StellarAPI
import StellarCore
import StellarPlanning
import SwiftProtobuf
import Testing

@testable import StellarDaemon
@testable import StellarMonitoring
@testable import StellarState

extension ClusterSnapshot {
    /// The view from node `a` of a cluster with the nodes a, b and c.
    static func three(down: Set<String> = []) -> ClusterSnapshot {
        let nodes = ["a", "b", "c"].map {
            NodeState(name: $0, status: down.contains($0) ? .dead : .alive, isUp: !down.contains($0))
        }
        return ClusterSnapshot(node: "a", now: 1_800_000_000, nodes: nodes)
    }

    /// Adds the service `shop.web`, with one replica on each node for as long as there are conditions.
    func running(
        _ conditions: ReplicaState.Condition...,
        as spec: Service = Service(name: "web", image: "nginx")
    ) -> ClusterSnapshot {
        var snapshot = self
        let replicas = zip(nodes, conditions).map { ReplicaState(node: $0.name, condition: $1) }
        snapshot.services = [ServiceState(app: "shop", spec: spec, replicas: replicas)]
        return snapshot
    }

    fileprivate var lines: [String] { alerts.map { "\($0.severity) \($0.id)" } }
}

@Suite struct AlertRuleTests {
    private let day: Int64 = 86_400

    @Test func losingTheMajorityIsAPartition() {
        #expect(ClusterSnapshot.three().running(.ready, .ready).lines.isEmpty)
        #expect(ClusterSnapshot.three(down: ["c"]).lines == ["critical node_down/c"])
        var alone = ClusterSnapshot.three(down: ["b", "c"])
        #expect(alone.lines == ["critical partition/cluster"])
        alone.nodes[1].isDraining = true
        #expect(alone.lines == ["critical node_down/c"])
    }

    @Test func outOfMemoryKillsAreCountedOnceAndReported() {
        var snapshot = ClusterSnapshot.three().running(.ready)
        var kills = OutOfMemoryKills()
        let readings: [(UInt64, UInt32)] = [(7, 1), (7, 1), (7, 3), (8, 1)]
        let added = readings.map { kills.add(.init(cgroup: $0.0, kills: $0.1), of: "shop.web.0", now: snapshot.now) }
        #expect(added == [1, 0, 2, 1])
        snapshot.outOfMemoryKills = ["shop.web": [kills], "shop.removed": [kills]]
        #expect(snapshot.lines == ["warning out_of_memory/shop.web"])
        snapshot.now += 3600
        #expect(snapshot.lines.isEmpty)
        var metrics = MetricsText()
        metrics.add(cluster: snapshot)
        #expect(metrics.text.contains(#"stellar_service_oom_kills_total{app="shop",service="web"} 4"#))
    }

    @Test func unknownReplicasAreNeitherReadyNorDown() {
        var snapshot = ClusterSnapshot.three().running(.unknown)
        snapshot.nodes[0].cannotListContainers = true
        #expect(snapshot.lines == ["critical runtime_down/a", "critical replicas_missing/shop.web"])
        #expect(snapshot.alerts.last?.summary == "shop.web may be down: 0 of 1 replica ready, 1 unknown.")
        var metrics = MetricsText()
        metrics.add(cluster: snapshot)
        #expect(metrics.text.contains(#"stellar_service_replicas_unknown{app="shop",service="web"} 1"#))
    }

    @Test func theSeverityFollowsTheReplicas() {
        let cluster = ClusterSnapshot.three()
        #expect(cluster.running().lines.isEmpty && cluster.running(.completed).lines.isEmpty)
        #expect(cluster.running(.ready, .starting).lines == ["info replicas_missing/shop.web"])
        #expect(cluster.running(.ready, .unavailable).lines == ["warning replicas_missing/shop.web"])
        #expect(cluster.running(.starting, .unavailable).lines == ["critical replicas_missing/shop.web"])
        #expect(
            cluster.running(.ready, .crashing).alerts.map(\.summary) == ["shop.web keeps crashing."]
        )
    }

    @Test func aStoppedDeployStaysAnAlert() {
        var cluster = ClusterSnapshot.three()
        cluster.failedDeploys = [.init(app: "shop", isStopped: true, time: cluster.now - 2 * day)]
        #expect(cluster.lines == ["warning deploy_stopped/shop"])
    }

    @Test func oldFailuresAreNotAlerts() {
        var cluster = ClusterSnapshot.three()
        let run = JobsRun.with {
            $0.state = "failed"
            $0.finishedAt.seconds = cluster.now
        }
        cluster.failedDeploys = [.init(app: "shop", time: cluster.now)]
        cluster.jobs = ["", "0 3 * * 1"].map { schedule in
            .with {
                $0.name = schedule.isEmpty ? "shop.manual" : "shop.weekly"
                $0.schedule = schedule
                $0.runs = [run]
            }
        }
        #expect(
            cluster.lines == [
                "warning deploy_failed/shop", "warning job_failed/shop.manual", "warning job_failed/shop.weekly",
            ]
        )
        cluster.now += day
        #expect(cluster.lines == ["warning job_failed/shop.weekly"])
        cluster.jobs[1].runs[0].state = "succeeded"
        cluster.jobs[1].nextRun.seconds = cluster.now - 60
        #expect(cluster.lines.isEmpty)
        cluster.now += 120
        #expect(cluster.lines == ["warning job_missed/shop.weekly"])
        cluster.jobs[1].runs[0].state = "running"
        cluster.jobs[1].runs[0].node = cluster.nodes[1].name
        #expect(cluster.lines.isEmpty)
        cluster.nodes[1].isUp = false
        #expect(cluster.lines.contains("warning job_missed/shop.weekly"))
        cluster.nodes[1].isUp = true
        cluster.jobs[1].runs[0].state = "succeeded"
        cluster.jobs[1].stopped = true
        #expect(cluster.lines.isEmpty)
    }

    @Test func disksAndCertificatesWarnInTime() {
        var cluster = ClusterSnapshot.three()
        let now = cluster.now
        cluster.nodes[1].freeDiskPercent = 8
        cluster.certificates = [
            "renewing": now - 65 * day...now + 25 * day, "failing": now - 80 * day...now + 10 * day,
            "short-lived": now - day / 2...now + day / 2, "expired": now - 90 * day...now - 1,
        ]
        #expect(
            cluster.lines == [
                "critical certificate_expiring/expired", "warning disk_full/b", "warning certificate_expiring/failing",
            ]
        )
    }

    @Test func aFailedOrderIsAnAlertUntilTheCertificateArrives() {
        var cluster = ClusterSnapshot.three()
        cluster.certificateErrors = ["shop.org": "validation failed"]
        #expect(cluster.lines == ["critical certificate_missing/shop.org"])
        cluster.certificates["shop.org"] = cluster.now...cluster.now + 90 * day
        #expect(cluster.lines.isEmpty)
    }

    @Test func aProxyCrashIsAnAlertForAnHour() {
        var cluster = ClusterSnapshot.three()
        cluster.proxyCrashes = ["a": Int(cluster.now) - 3600, "b": Int(cluster.now) - 60]
        #expect(cluster.lines == ["warning proxy_crashed/b"])
    }

    @Test func aServiceOnOneNodeIsARisk() {
        func effects(_ snapshot: ClusterSnapshot) -> [String] { snapshot.risks.map { "\($0.node) \($0.effect)" } }
        #expect(effects(.three().running(.ready, .ready)).isEmpty)
        #expect(effects(.three().running(.ready, .starting)) == ["a interrupted"])
        #expect(effects(.three(down: ["b", "c"]).running(.ready)) == ["a down"])
        #expect(effects(.three().running(.ready, as: Service(name: "web", image: "nginx", node: "a"))) == ["a down"])
    }

    @Test func aCrashEveryMinuteIsALoopUntilItStops() {
        var detector = CrashLoopDetector()
        var status = SlotStatus()
        status.state = .running
        func isCrashing(minute: Int64, restarts: Int) -> Bool {
            status.restarts = restarts
            return !detector.update([ContainerID(app: "shop", service: "web", replica: 0): status], now: 60 * minute)
                .isEmpty
        }
        // The restarts from before this daemon do not count, and neither do rare ones.
        #expect(!isCrashing(minute: 0, restarts: 40))
        for hour in 1...4 { #expect(!isCrashing(minute: Int64(60 * hour), restarts: 40 + hour)) }
        #expect(!isCrashing(minute: 241, restarts: 45))
        #expect(isCrashing(minute: 242, restarts: 46))
        #expect(isCrashing(minute: 246, restarts: 46))
        #expect(!isCrashing(minute: 247, restarts: 46))
    }
}
