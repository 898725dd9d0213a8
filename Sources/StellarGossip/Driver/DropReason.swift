/// Why an incoming or outgoing message was dropped.
package enum DropReason: String, Sendable, Hashable, CaseIterable {
    /// The cluster label is different, missing or unexpected.
    case label
    /// The message is unencrypted, encrypted with an unknown key, or was tampered with.
    case key
    /// The checksum does not match.
    case checksum
    /// The data is not a memberlist message.
    case notGossip
    /// The message exceeds a limit on size, nesting depth or number of parts.
    case tooLarge
    /// A node with more than 512 bytes of metadata.
    case metadata
    /// A node whose name is empty, too long, not UTF-8, or has control characters.
    case name
    /// The nodes have no protocol version in common.
    case version
    /// An alive message with an invalid address, version range or key proof.
    case unsound
    /// Too many streams are open.
    case streamLimit
    /// A stream timed out.
    case streamTimeout
    /// A stream carried a message that is neither a request nor the expected response.
    case unexpected
    /// A message that is too long for a datagram, or cannot be encrypted.
    case notSendable
    /// The kernel could not send the datagram: no route, no buffer space, or blocked by a firewall.
    case sendFailed
    /// Datagrams to a node are being lost, although the node responds over TCP.
    case datagramsLost

    init(_ error: WireError) {
        switch error {
        case .label: self = .label
        case .decryption: self = .key
        case .checksum: self = .checksum
        case .tooLarge, .tooDeep: self = .tooLarge
        case .metadata: self = .metadata
        case .name: self = .name
        case .truncated, .wrongType, .outOfRange, .unknownType, .compression: self = .notGossip
        }
    }

    /// A log-friendly description of the problem and how to fix it.
    var explanation: String {
        switch self {
        case .label:
            "the cluster name does not match; start all nodes with the same --cluster-name"
        case .key:
            "the message is not encrypted with any of this node's keys; "
                + "compare the keys (gossip-keys.json)"
        case .checksum: "the checksum does not match: the message was altered in transit"
        case .notGossip: "not a memberlist message; another process is sending to this port"
        case .tooLarge: "the message is too long, is nested too deeply or has too many parts"
        case .metadata: "a node in the message has more than \(WireLimits.metadata) bytes of metadata"
        case .name:
            "a node name is empty, longer than \(WireLimits.name) bytes, not UTF-8, or contains control characters"
        case .version: "the nodes have no protocol version in common"
        case .unsound: "a node in the message has an invalid address, version range or key proof"
        case .streamLimit: "too many streams are open"
        case .streamTimeout: "the stream timed out"
        case .unexpected: "unexpected message on the stream"
        case .notSendable: "the message does not fit in a datagram, or could not be encrypted"
        case .sendFailed: "the kernel could not send the packet"
        case .datagramsLost:
            "the node responds over TCP but not UDP, which can happen while it restarts; "
                + "if this repeats, a firewall blocks UDP or the network drops large datagrams"
        }
    }
}

/// Limits the number of log lines per minute, so that remote hosts cannot fill the disk by triggering log messages.
struct LineLimit: Sendable {
    static let lines = 60
    static let window = Duration.seconds(60)

    private var start: GossipTime?
    private var logged = 0
    private var skipped = 0

    /// Takes one line from the current window's allowance.
    ///
    /// - Returns: The number of lines suppressed before this one, or nil if this line must be suppressed too.
    mutating func take(now: GossipTime) -> Int? {
        if start.map({ now - $0 >= Self.window }) ?? true { (start, logged) = (now, 0) }
        guard logged < Self.lines else {
            skipped += 1
            return nil
        }
        logged += 1
        defer { skipped = 0 }
        return skipped
    }
}

/// Deduplicates drop logging to one line per peer and reason in each ``repetition`` period.
struct DropLog: Sendable {
    /// The maximum number of (peer, reason) pairs tracked. The oldest pair is evicted first and may then be logged
    /// again, subject to ``LineLimit``.
    static let maximumEntries = 256
    /// The minimum time between two identical lines.
    static let repetition = Duration.seconds(600)

    private struct Key: Hashable {
        /// The host without the port: a scanner uses a new port each time.
        var host: WireAddress
        var reason: DropReason
    }

    private var lastLogged: [Key: GossipTime] = [:]
    /// The overall rate limit across all peers and reasons.
    private var limit = LineLimit()

    /// Returns whether to log this drop and, if so, records it as logged.
    mutating func shouldLog(_ reason: DropReason, from host: WireAddress, now: GossipTime) -> Bool {
        let key = Key(host: host, reason: reason)
        if let last = lastLogged[key], now - last < Self.repetition { return false }
        guard limit.take(now: now) != nil else { return false }
        if lastLogged.count >= Self.maximumEntries, let oldest = lastLogged.min(by: { $0.value < $1.value })?.key {
            lastLogged[oldest] = nil
        }
        lastLogged[key] = now
        return true
    }
}
