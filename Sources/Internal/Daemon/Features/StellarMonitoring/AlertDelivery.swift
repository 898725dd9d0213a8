import FoundationEssentials
import StellarAPI
import StellarCore
import StellarProxy
import StellarState
package import StellarSystem

/// Sends notifications to receivers over HTTP.
package protocol AlertTransport: Sendable {
    /// - Throws: If the receiver does not answer with a 2xx status. The error does not contain the URL.
    func send(_ request: HTTPRequest) async throws
}

/// Sends notifications with libcurl. It follows no redirects and refuses loopback and link-local addresses, so that a
/// URL cannot reach the node's own services or the cloud metadata service.
package struct CurlAlertTransport: AlertTransport {
    private static let timeout = Duration.seconds(10)

    package let client = CurlClient(maximumTransfers: 2)

    package init() {}

    package func send(_ request: HTTPRequest) async throws {
        var request = request
        request.allowsAddress = { AddressScope(of: $0) != .host }
        request.timeouts.total = Self.timeout
        let status: Int
        do {
            status = try await client.withResponse(request) { head, _ in head.status }
        } catch let failure as HTTPFailure {
            let reason =
                failure.kind == .refusedAddress
                ? "loopback and link-local addresses are not allowed; use the host's network address"
                : failure.message.replacing(request.url, with: "the URL")
            throw StellarError(.unavailable, reason)
        }
        guard (200..<300).contains(status) else {
            throw StellarError(.unavailable, "the receiver responded with status \(status)")
        }
    }
}

extension AlertReceiver {
    /// Longer lists are cut. Discord rejects a message of over 2,000 characters, including the closing lines.
    /// Telegram and ntfy allow twice as much.
    private static let maximumListBytes = 1650

    /// The request that tells this receiver about `changes`.
    ///
    /// - Parameter node: The node that sends it.
    package func request(for changes: AlertTracker.Changes, from node: String) -> HTTPRequest {
        func post(_ body: String, headers: [HTTPHeader]) -> HTTPRequest {
            HTTPRequest(.post, url, headers: headers, body: Data(body.utf8))
        }
        func post(json: JSONNode) -> HTTPRequest {
            post(json.text(indented: false), headers: [HTTPHeader("Content-Type", "application/json")])
        }
        let text = Self.text(of: changes, from: node)
        switch format {
        case .heartbeat: return HTTPRequest(.get, url)
        case .json:
            let alerts = [("firing", changes.firing), ("resolved", changes.resolved)].map { name, alerts in
                (name, JSONNode(alerts.map(\.message).json))
            }
            return post(json: .dictionary([("node", .text(node)), ("text", .text(text))] + alerts))
        case .slack:
            // Slack reads <…> as a link or a mention.
            let escaped = text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
            return post(json: .dictionary([("text", .text(escaped))]))
        case .discord:
            // A code block turns off Markdown and link previews.
            let block = "```\n" + text.replacing("`", with: "'") + "\n```"
            let noMentions = JSONNode.dictionary([("parse", .list([]))])
            return post(json: .dictionary([("content", .text(block)), ("allowed_mentions", noMentions)]))
        case .telegram:
            // The URL names the chat.
            let noPreview = JSONNode.dictionary([("is_disabled", .flag(true))])
            return post(json: .dictionary([("text", .text(text)), ("link_preview_options", noPreview)]))
        case .ntfy:
            let isUrgent = changes.firing.contains { $0.severity == .critical }
            let headers = [
                HTTPHeader("Content-Type", "text/plain; charset=utf-8"), HTTPHeader("Title", "Stellar"),
                HTTPHeader("Priority", isUrgent ? "high" : "default"),
                HTTPHeader("Tags", changes.firing.isEmpty ? "white_check_mark" : "warning"),
            ]
            return post(text, headers: headers)
        }
    }

    private static func text(of changes: AlertTracker.Changes, from node: String) -> String {
        let lines =
            changes.firing.map { "\($0.severity.rawValue.uppercased()): \($0.summary) See: \($0.hint)" }
            + changes.resolved.map { "RESOLVED (was: \($0.summary))" }
        var shown: [String] = []
        var room = maximumListBytes
        for line in lines {
            guard shown.isEmpty || line.utf8.count <= room else { break }
            shown.append(String(decoding: line.utf8.prefix(room), as: UTF8.self))
            room -= line.utf8.count + 1
        }
        let rest =
            lines.count > shown.count
            ? ["…and \(lines.count - shown.count) more. See: \(Remedy("alerts", "list"))"] : []
        return (shown + rest + ["Sent by \(node)."]).joined(separator: "\n")
    }
}
