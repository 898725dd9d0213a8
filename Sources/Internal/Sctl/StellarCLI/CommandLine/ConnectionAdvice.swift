import StellarAPI
import StellarCore
import StellarPlatform

/// Says what to do about a connection that has failed.
enum ConnectionAdvice {
    private static let retry: String = "retry, or use another node with --addr"

    /// Returns nil if there is nothing to add to the error's message, which already includes the address.
    static func text(for failure: StellarError.ConnectionFailure, to endpoint: StellarEndpoint?) -> String? {
        switch failure {
        case .noNode, .shutdown, .unusableLogin, .handshake: nil
        case .untrustedNode, .refusedLogin:
            "the cluster may have a new CA; get a new login file with \(Remedy("access", "grant"))"
        case .expiredNode: "check the clocks of this machine and of the node"
        case .expiredLogin: "get a new login file with \(Remedy("access", "grant")), and log in again"
        case .notTLS: "check the address: a node's API uses port 9000 by default"
        case .networkDown: endpoint == nil ? nil : "the network or the node is down; \(retry)"
        // A node also closes established connections when their client certificate is no longer valid.
        case .lost where endpoint?.isOfLogin == true:
            "the network or the node may be down, or your login may no longer be valid; \(retry)"
        case .lost, .notEstablished:
            endpoint.map { text(forDaemonAt: $0.description, needsSudo: needsSudo, isNode: NodeInstallation.exists) }
        }
    }

    /// Says what to do about a daemon that does not respond at `address`. The flags describe this machine.
    static func text(forDaemonAt address: String, needsSudo: Bool, isNode: Bool) -> String {
        let isSocket: Bool = address.hasPrefix("unix:")
        guard isSocket || address == StellarEndpoint.defaultAddress else {
            return
                "check that the node is up and that its firewall allows this port, or choose another node with --addr"
        }
        let isDefault: Bool = !isSocket || address.hasSuffix(StellarEndpoint.defaultSocket)
        if needsSudo, isDefault { return "this user may not use the daemon on this machine; run the command with sudo" }
        return !isDefault || isNode
            ? "start the daemon with \"systemctl start stellar\" or \"stellar server\", or choose another node with --addr"
            : "set up a server or connect to one with \(Remedy("cluster", "init", "USER@HOST")), or log in with \(Remedy("login", "FILE"))"
    }

    private static var needsSudo: Bool { access(StellarEndpoint.defaultSocket, R_OK | W_OK) != 0 && errno == EACCES }
}

extension StellarError {
    /// This error, with what to do next if the connection to `endpoint` has failed.
    func addingAdvice(for endpoint: StellarEndpoint?) -> StellarError {
        var error: StellarError = self
        if connectionFailure == .shutdown {
            error.message =
                "the node's daemon is restarting or stopping; retry in a moment, or use another node with --addr"
        } else if let connectionFailure, let advice = ConnectionAdvice.text(for: connectionFailure, to: endpoint) {
            error.message += " (\(advice))"
        }
        return error
    }
}
