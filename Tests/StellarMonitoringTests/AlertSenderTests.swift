import FoundationEssentials
import StellarAPI
import StellarCore
import StellarRuntime
import StellarStore
import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarMonitoring
@testable import StellarState

@Suite struct AlertSenderTests {
    private final class Inbox: AlertTransport {
        let isDown = Mutex(false)
        let texts = Mutex<[String]>([])

        func send(_ request: HTTPRequest) async throws {
            guard !isDown.withLock({ $0 }) else { throw StellarError(.unavailable, "connection refused") }
            texts.withLock { $0.append(String(decoding: request.body ?? Data(), as: UTF8.self)) }
        }
    }

    private let time = SteppedClock()
    private let inbox = Inbox()

    /// Runs `body` with a store that has one receiver.
    private func withStore(
        _ format: AlertReceiver.Format = .ntfy,
        _ body: (ReplicatedStore) async throws -> Void
    ) async throws {
        try await FakeClusterNode.with(["a"]) { nodes in
            let store = try #require(nodes["a"]).store
            try await store.write([
                Tables.alertReceivers.put(.init(url: "https://example.org/", format: format), at: "ops")
            ])
            try await body(store)
        }
    }

    private func sender(_ store: ReplicatedStore) -> AlertSender {
        AlertSender(store: store, transport: inbox, clock: time.clock)
    }

    /// Lets the cluster stay in one state, and returns the start of each notification in that time.
    private func hold(_ snapshot: ClusterSnapshot, seconds: Int, on sender: AlertSender) async throws -> [String] {
        for _ in 0..<seconds / 10 {
            try await sender.update(snapshot)
            time.advance(seconds: 10)
        }
        return inbox.texts.withLock { exchange(&$0, with: []) }.map {
            $0.split(separator: " ").prefix(3).joined(separator: " ")
        }
    }

    @Test func anAlertIsSentOnceEvenIfTheSenderChanges() async throws {
        try await withStore { (store) async throws in
            let (first, second, third) = (sender(store), sender(store), sender(store))
            try await expectEmpty(hold(.three(down: ["c"]), seconds: 20, on: first))
            try await expectEmpty(hold(.three(), seconds: 60, on: first))
            try await expectEqual(hold(.three(down: ["c"]), seconds: 120, on: first), ["CRITICAL: Node c"])
            try await expectEmpty(hold(.three(), seconds: 10, on: second))
            try await expectEmpty(hold(.three(down: ["c"]), seconds: 120, on: second))
            // The node is still down when its alert is replaced by that of the partition.
            try await expectEqual(hold(.three(down: ["b", "c"]), seconds: 120, on: second), ["CRITICAL: a can"])
            try await expectEqual(hold(.three(), seconds: 120, on: third), ["RESOLVED (was: Node"])
            #expect(store.rows(in: Tables.sentAlerts).isEmpty)
        }
    }

    @Test func slowStartAlertIsDelayedAndEscalationIsSent() async throws {
        try await withStore { (store) async throws in
            let sender = sender(store)
            try await expectEmpty(hold(.three().running(.ready, .starting), seconds: 600, on: sender))
            try await expectEmpty(hold(.three().running(.ready, .unavailable), seconds: 20, on: sender))
            try await expectEqual(
                hold(.three().running(.ready, .unavailable), seconds: 60, on: sender),
                [
                    "WARNING: shop.web is"
                ]
            )
            try await expectEqual(
                hold(.three().running(.unavailable, .unavailable), seconds: 60, on: sender),
                [
                    "CRITICAL: shop.web is"
                ]
            )
        }
    }

    @Test func aFailedDeliveryIsReportedAndRepeated() async throws {
        try await withStore { (store) async throws in
            let sender = sender(store)
            inbox.isDown.withLock { $0 = true }
            try await expectEmpty(hold(.three(down: ["c"]), seconds: 60, on: sender))
            #expect(AlertReceivers(store: store, transport: inbox).all.map(\.error) == ["connection refused"])
            inbox.isDown.withLock { $0 = false }
            try await expectEqual(hold(.three(down: ["c"]), seconds: 60, on: sender), ["CRITICAL: Node c"])
            #expect(store.rows(in: Tables.deliveryErrors).isEmpty)
        }
    }

    @Test func aHeartbeatComesEveryMinuteAndHasNoAlerts() async throws {
        try await withStore(.heartbeat) { (store) async throws in
            try await expectEqual(hold(.three(down: ["c"]), seconds: 180, on: sender(store)), ["", "", ""])
        }
    }

    @Test func aNodeThatLeftDoesNotSend() async throws {
        try await withStore { (store) async throws in
            for (state, sends) in [(ClusterMember.State.alive, true), (.left, false)] {
                let own = ClusterMember(name: "a", address: "", state: state, isSelf: true)
                let members = NodeView.all([own], own: Node(id: "a", address: "10.0.0.1:9000"))
                #expect(AlertSender.isSender(among: members, store: store) == sends)
            }
        }
    }

    @Test(arguments: [["a"], ["b"], ["a", "b"]]) func aNodeWithAFullDiskSendsOnlyAsALastResort(
        full: [String]
    ) async throws {
        try await withStore { (store) async throws in
            let senders = try ["a", "b"].filter { own in
                let members = try ["a", "b"].map { name -> ClusterMember in
                    var announcement = NodeAnnouncement(address: "10.0.0.1:9000")
                    announcement.isUnfit = full.contains(name)
                    let metadata = try announcement.metadata().bytes
                    return ClusterMember(name: name, address: "", metadata: metadata, isSelf: name == own)
                }
                let nodes = NodeView.all(members, own: Node(id: own, address: "10.0.0.1:9000"))
                return AlertSender.isSender(among: nodes, store: store)
            }
            #expect(senders.count == 1 && (full.count == 2 || senders != full))
        }
    }

    @Test func aRehearsalDoesNotSend() async throws {
        try await withStore { (store) async throws in
            var settings = BackupSettings(location: BackupLocation(url: "/backups", password: "x"), series: 1)
            settings.isRehearsal = true
            try await store.write([Tables.backupSettings.put(settings, at: .only)])
            let own = ClusterMember(name: "a", address: "", state: .alive, isSelf: true)
            let members = NodeView.all([own], own: Node(id: "a", address: "10.0.0.1:9000"))
            #expect(!AlertSender.isSender(among: members, store: store))
        }
    }

    @Test func receiversAreNamedAfterTheirHost() async throws {
        try await withStore { (store) async throws in
            let receivers = AlertReceivers(store: store, transport: inbox)
            for url in ["https://ntfy.sh/a", "https://ntfy.sh/b", "https://ntfy.sh/a", "https://hooks.slack.com/x"] {
                _ = try await receivers.add(url: url, format: "")
            }
            #expect(
                receivers.all.map { "\($0.name) \($0.format)" } == [
                    "hooks.slack.com slack", "ntfy.sh ntfy", "ntfy.sh_2 ntfy", "ops ntfy",
                ]
            )
            for url in ["ntfy.sh/a", "file:///etc/passwd", "http://127.0.0.1:9000/"] {
                await #expect(throws: StellarError.self) { try await receivers.add(url: url, format: "") }
            }
        }
    }

    @Test func discordAndTelegramAreRecognized() async throws {
        try await withStore { (store) async throws in
            let receivers = AlertReceivers(store: store, transport: inbox)
            let bot = "https://api.telegram.org/bot1:x/sendMessage"
            await #expect(throws: StellarError.self) { try await receivers.add(url: bot, format: "") }
            let fields = [
                "https://discord.com/api/webhooks/1/x": "allowed_mentions", "\(bot)?chat_id=-5": "link_preview",
            ]
            for (url, field) in fields {
                let receiver = try await receivers.add(url: url, format: "")
                try await receivers.test(receiver.name, from: "a")
                let body = inbox.texts.withLock { $0.last ?? "" }
                #expect(body.contains(field) && body.contains("This is a test."))
            }
        }
    }

    @Test(arguments: [300, 5000]) func longAlertsFitIntoADiscordMessage(length: Int) {
        let summary = String(repeating: "x", count: length)
        let alert = Alert(kind: "node_down", subject: "x", severity: .critical, summary: summary, hint: "")
        let changes = AlertTracker.Changes(firing: Array(repeating: alert, count: 10))
        let request = AlertReceiver(url: "", format: .discord).request(for: changes, from: "a")
        let body = String(decoding: request.body ?? Data(), as: UTF8.self)
        #expect(body.count < 2000 && body.contains("CRITICAL: xxx") && body.contains(" more. See"))
    }

    @Test func aNameCannotMentionASlackChannel() throws {
        let alert = Alert(kind: "node_down", subject: "x", severity: .critical, summary: "<!channel>", hint: "")
        let request = AlertReceiver(url: "", format: .slack).request(for: .init(firing: [alert]), from: "a")
        try expectValue(String(decoding: #require(request.body), as: UTF8.self)) { $0.contains("&lt;!channel&gt;") }
    }
}
