package import StellarCore

/// A way into a service that becomes public, or that closes, on some nodes.
package struct PortChange: Sendable, Hashable {
    package enum Subject: Sendable, Hashable {
        /// A published port. Only its numbers on the node and its transport are set.
        case port(PublishedPort)
        /// A host name that the proxy serves.
        case host(String)
        /// A host name for which the proxy listens, but refuses clients with public addresses.
        case privateHost(String)
        /// Whichever ports the service opens in the host's network.
        case hostNetwork

        package var isProxied: Bool {
            switch self {
            case .host, .privateHost: true
            case .port, .hostNetwork: false
            }
        }
    }

    /// The service, as `app.service`.
    package var service: String
    package var subject: Subject
    /// The names of the nodes, sorted.
    package var nodes: [String]
    /// The change, as a sentence for the user.
    package var message: String
    /// Whether this is a port that was public on no node. Always false for a host name.
    package var wasPrivate = false

    package init(service: String, subject: Subject, nodes: [String], message: String, wasPrivate: Bool = false) {
        self.service = service
        self.subject = subject
        self.nodes = nodes
        self.message = message
        self.wasPrivate = wasPrivate
    }
}
