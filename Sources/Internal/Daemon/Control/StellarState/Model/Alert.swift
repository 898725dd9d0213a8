import StellarPlanning

/// A problem that the cluster has right now.
package struct Alert: StoredValue {
    package enum Severity: String, Sendable, Hashable, Codable, CaseIterable, Comparable {
        /// Expected to end by itself, such as a replica that is starting.
        case info
        case warning
        case critical

        package static func < (left: Self, right: Self) -> Bool {
            allCases.prefix { $0 != right }.contains(left)
        }
    }

    /// Such as `node_down`. It is a string, so that older nodes can read the kinds that later versions add.
    package var kind: String
    /// The node, app, service, volume or host that has the problem.
    package var subject: String
    package var severity: Severity
    /// One sentence. It never quotes an app's output, because it is sent outside the cluster.
    package var summary: String
    /// The command that shows more, or fixes the problem.
    package var hint: String
    /// The app that has the problem, if any.
    package var app: String?

    /// Identifies the problem, even if its severity or summary changes.
    package var id: String { "\(kind)/\(subject)" }

    package init(kind: String, subject: String, severity: Severity, summary: String, hint: String, app: String? = nil) {
        self.kind = kind
        self.subject = subject
        self.severity = severity
        self.summary = summary
        self.hint = hint
        self.app = app
    }
}

/// A URL that alerts are sent to.
package struct AlertReceiver: StoredValue {
    package enum Format: String, Sendable, Hashable, Codable, CaseIterable {
        case json, slack, discord, telegram, ntfy
        /// Gets a request every minute instead of alerts.
        case heartbeat
    }

    package var url: String
    package var format: Format

    package init(url: String, format: Format) {
        self.url = url
        self.format = format
    }
}
