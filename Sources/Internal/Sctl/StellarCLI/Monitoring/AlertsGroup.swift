import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

struct AlertsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "alerts",
        abstract: "Get notified when a node, an app or a job fails.",
        subcommands: [AlertsAdd.self, AlertsList.self, AlertsTest.self, AlertsRemove.self]
    )
}

struct AlertsAdd: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add",
        abstract: "Send alerts to a webhook, Slack, Discord, Telegram or ntfy.",
        usage: "sctl [global options] alerts add <url> [--format <format>]",
        discussion: """
            Stellar sends an alert when a problem has lasted 30 seconds, and again when it is resolved. With the \
            heartbeat format, it sends a GET request every minute instead, so that an external service can warn you \
            if all nodes are down.

            EXAMPLES:
              sctl alerts add https://ntfy.sh/my-secret-topic
              sctl alerts add https://hooks.slack.com/services/T000/B000/XXXX
              sctl alerts add https://discord.com/api/webhooks/ID/TOKEN
              sctl alerts add 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID'
              sctl alerts add https://hc-ping.com/UUID --format heartbeat
            """
    )

    enum Format: String, ExpressibleByArgument, CaseIterable {
        case json, slack, discord, telegram, ntfy, heartbeat
    }

    @Argument(help: "The receiver's URL. It is stored encrypted, and never shown again.") var url: String
    @Option(help: "The message format. Slack, Discord, Telegram and ntfy URLs are recognized; others default to json.")
    var format: Format?
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let request = MonitorAddReceiverRequest.with {
            $0.url = url
            $0.format = format?.rawValue ?? ""
        }
        let receiver = try await withClient { try await $0.monitor.addReceiver(request) }
        let text =
            "Added \(receiver.name) (\(receiver.format)). To try it, run: \(Remedy("alerts", "test", receiver.name))"
        report(receiver.name, "added", text.singleLine)
    }
}

struct AlertsList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the current alerts and their receivers.",
        usage: "sctl [global options] alerts list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let response = try await withClient { try await $0.monitor.alerts() }
        var alerts = Table(["SEVERITY", "ALERT", "SEE"], minimumWidth: 0)
        for alert in response.alerts { alerts.add(alert.severity, alert.summary, alert.hint) }
        var receivers = Table(["RECEIVER", "FORMAT", "LAST ERROR"], minimumWidth: 0)
        for receiver in response.receivers {
            receivers.add(receiver.name, receiver.format, receiver.error.isEmpty ? "-" : receiver.error)
        }
        render(response) {
            (response.alerts.isEmpty ? "No alerts.\n" : alerts.text) + "\n"
                + (response.receivers.isEmpty
                    ? "No receivers. Add one with: \(Remedy("alerts", "add", "URL"))\n" : receivers.text)
        }
    }
}

struct AlertsTest: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "test",
        abstract: "Send a test notification.",
        usage: "sctl [global options] alerts test [<receiver>]",
        discussion: """
            Reports an error for each receiver that does not accept the notification.

            EXAMPLES:
              sctl alerts test
            """
    )

    @Argument(help: "The receiver's name, from 'sctl alerts list'. (default: all receivers)") var receiver: String?
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withOneConnection { _ in
            let names: [String] =
                if let receiver { [receiver] } else {
                    try await withClient { try await $0.monitor.alerts() }.receivers.map(\.name)
                }
            guard !names.isEmpty else {
                throw Failure(
                    "there are no receivers; add one with: \(Remedy("alerts", "add", "URL"))",
                    status: .notFound
                )
            }
            var failures: [String] = []
            for name in names {
                do {
                    try await withClient { try await $0.monitor.testReceiver(.with { $0.name = name }) }
                    report(name, "sent", "Sent a test to \(name).".singleLine)
                } catch let error as StellarError where error.code == .failedPrecondition {
                    failures.append(error.message.singleLine)
                }
            }
            guard failures.isEmpty else { throw Failure(failures, status: .failure) }
        }
    }
}

struct AlertsRemove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "remove",
        abstract: "Stop sending alerts to a receiver.",
        usage: "sctl [global options] alerts remove <receiver>",
        discussion: """
            Removes the receiver from all nodes. To add it again, you need its URL.

            EXAMPLES:
              sctl alerts remove RECEIVER
            """
    )

    @Argument(help: "The receiver's name, from 'sctl alerts list'.") var receiver: String
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient { try await $0.monitor.deleteReceiver(.with { $0.name = receiver }) }
        report(receiver, "removed")
    }
}
