package import StellarAPI
import StellarCore
package import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Adds, lists, tests and deletes the receivers of alerts.
package struct AlertReceivers: Sendable {
    private static let maximumCount = 16
    private static let maximumURLBytes = 2048

    package var store: any StoreBackend
    package var transport: any AlertTransport

    package var all: [MonitorReceiver] {
        store.rows(in: Tables.alertReceivers).map { message(for: $0.value, named: $0.key) }
    }

    /// Adds a receiver, named after its URL's host.
    package func add(url: String, format: String) async throws -> MonitorReceiver {
        try CurlClient.load()
        guard url.utf8.count <= Self.maximumURLBytes, !url.utf8.contains(0), let host = URLParts(url)?.host else {
            throw StellarError(.invalidArgument, "invalid URL: it must start with https:// or http://")
        }
        guard !Loopback.contains(host) else {
            throw StellarError(
                .invalidArgument,
                "any node may send alerts, so use an address that all nodes can reach, not \(host)"
            )
        }
        let detected = Self.defaultFormat(of: url, host: host)
        guard let format = format.isEmpty ? detected : AlertReceiver.Format(rawValue: format) else {
            throw StellarError(
                .invalidArgument,
                "unknown format; use json, slack, discord, telegram, ntfy or heartbeat"
            )
        }
        guard format != .telegram || url.lowercased().contains("/sendmessage?") && url.contains("chat_id=") else {
            throw StellarError(
                .invalidArgument,
                "invalid Telegram URL; use 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID'"
            )
        }
        let existing = store.rows(in: Tables.alertReceivers)
        let names = (1...Self.maximumCount).map { $0 == 1 ? host : "\(host)_\($0)" }
        let free = existing.count < Self.maximumCount ? names.first { !existing.map(\.key).contains($0) } : nil
        guard let name = existing.first(where: { $0.value.url == url })?.key ?? free else {
            throw StellarError(.resourceExhausted, "there are already \(Self.maximumCount) receivers; remove one first")
        }
        let receiver = AlertReceiver(url: url, format: format)
        try await store.write((name == free ? cleanup(of: name) : []) + [Tables.alertReceivers.put(receiver, at: name)])
        return message(for: receiver, named: name)
    }

    private static func defaultFormat(of url: String, host: String) -> AlertReceiver.Format {
        switch host {
        case "hooks.slack.com": .slack
        // Each Discord webhook also has a Slack-compatible URL.
        case "discord.com", "ptb.discord.com", "canary.discord.com", "discordapp.com":
            url.hasSuffix("/slack") ? .slack : .discord
        case "api.telegram.org": .telegram
        default: host.hasPrefix("ntfy.") ? .ntfy : .json
        }
    }

    package func delete(_ name: String) async throws {
        _ = try receiver(named: name)
        try await store.write(cleanup(of: name) + [Tables.alertReceivers.delete(name)])
    }

    package func test(_ name: String, from node: String) async throws {
        let alert = Alert(
            kind: "test",
            subject: name,
            severity: .info,
            summary: "This is a test.",
            hint: "\(Remedy("alerts", "list"))"
        )
        let request = try receiver(named: name).request(for: .init(firing: [alert]), from: node)
        do { try await transport.send(request) } catch let error as StellarError {
            throw StellarError(.failedPrecondition, "\(node) cannot deliver alerts to \(name): \(error.message)")
        }
    }

    private func receiver(named name: String) throws -> AlertReceiver {
        guard let receiver = store.get(name, from: Tables.alertReceivers) else {
            throw StellarError(
                .notFound,
                "receiver \"\(name.prefix(100))\" not found; see: \(Remedy("alerts", "list"))"
            )
        }
        return receiver
    }

    /// The writes that delete the delivery state of a receiver.
    private func cleanup(of name: String) -> [StoreChange] {
        let error = store.contains(name, in: Tables.deliveryErrors) ? [Tables.deliveryErrors.delete(name)] : []
        return error + store.rows(in: Tables.sentAlerts, under: name).map { Tables.sentAlerts.delete($0.key) }
    }

    private func message(for receiver: AlertReceiver, named name: String) -> MonitorReceiver {
        .with {
            $0.name = name
            $0.format = receiver.format.rawValue
            $0.error = store.get(name, from: Tables.deliveryErrors) ?? ""
        }
    }
}
