import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf
import Testing

/// Each result is made from the API's message, so a member fails here if its JSON key drifts.
struct TypedResultTests {
    private func event(_ type: EventType, _ fields: [String: String]) -> ClusterEvent {
        ClusterEvent(json: ReplicaLogRecord.with { ($0.eventType, $0.eventFields) = (type.rawValue, fields) })
    }

    @Test func theStateOfAnEventDependsOnItsType() {
        let replica = event(.replicaState, ["state": "running", "reason": "why"])
        #expect(replica.replicaState == .running && replica.runState == nil && replica.reason == "why")
        let job = event(.jobFinished, ["state": "failed", "run": "3"])
        #expect(job.runState == .failed && job.replicaState == nil && job.run == 3)
    }

    @Test func anEventHasItsFields() {
        let command = event(.command, ["command": "deploy", "user": "ann"])
        #expect(command.command == "deploy" && command.user == "ann" && command.run == nil)
        let call = event(.call, ["method": "Volumes/Purge", "name": "shop.db"])
        #expect(call.method == "Volumes/Purge" && call.target == "shop.db")
        let move = event(.replicaMoved, ["from": "a", "to": "b"])
        #expect(move.previousNode == "a" && move.nextNode == "b")
        #expect(event(.replicaHealth, ["health": "unhealthy"]).health == .unhealthy)
        #expect(event(.jobStarted, ["trigger": "pre_start"]).trigger == .preStart)
        #expect(event(.volumeTrashed, ["volume": "shop.db"]).volume == "shop.db")
        #expect(event(.nodeDown, ["node": "b"]).affectedNode == "b")
    }

    @Test(arguments: [("schedule", .schedule), ("pre_start", .preStart), ("webhook", nil)] as [(String, JobTrigger?)])
    func aJobAndItsRunsHaveATrigger(word: String, trigger: JobTrigger?) {
        var message = JobsJob()
        message.trigger = word
        message.runs = [.with { $0.trigger = word }]
        let job = JobSummary(json: message)
        #expect(job.triggerKind == trigger && job.runs.map(\.triggerKind) == [trigger] && job.trigger == word)
    }

    @Test func aBackupAndARestoreSayWhatTheyHave() {
        var backup = BackupInfo()
        backup.parts = ["volume", "dump", "host_path"].map { kind in .with { $0.kind = kind } }
        #expect(BackupSummary(json: backup).parts.map(\.contents) == [.volume, .dump, .hostPath])
        var plan = BackupRestoreSummary()
        plan.volumes = ["files", "dump", "empty"].map { source in .with { $0.source = source } }
        #expect(RestorePlan(json: plan).volumes.map(\.origin) == [.files, .dump, .empty])
    }

    @Test(
        arguments: [("1a2b3c4-dirty", "1a2b3c4", true), ("1a2b3c4", "1a2b3c4", false), ("", nil, false)]
            as [(String, String?, Bool)]
    )
    func aVersionHasItsCommit(text: String, hash: String?, isDirty: Bool) {
        let version = AppRevision(json: ApplicationVersion.with { $0.commit = text })
        #expect(version.commitHash == hash && version.hasUncommittedChanges == isDirty)
    }

    @Test func anAppCountsItsReplicasAndSaysWhyOneIsStopped() {
        var app = ApplicationApp()
        app.name = "shop"
        app.replicas = [("web.0", "running"), ("web.1", "pulling"), ("z.0", "completed")].map { name, state in
            var replica = RuntimeReplica()
            replica.name = "shop.\(name)"
            replica.status.state = state
            return replica
        }
        let status = AppStatus(json: app)
        #expect(status.services == ["web", "z"])
        #expect(status.readyReplicas == 1 && status.desiredReplicas == 2)
        #expect(status.replicas.map(\.state) == [.running, .pulling, .stopped])
        #expect(status.replicas.map(\.restingState) == [nil, nil, .completed])
    }

    @Test(arguments: [("files[/etc/a.conf]", true), ("image", false)])
    func aChangeSaysWhetherItIsToAFile(field: String, isFile: Bool) {
        #expect(DeployPlan.Change(json: ApplicationFieldChange.with { $0.field = field }).isFile == isFile)
    }
}
