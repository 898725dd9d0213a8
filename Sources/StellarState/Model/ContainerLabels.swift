package import StellarCore

/// The labels that Stellar sets on containers.
package enum ContainerLabels {
    package static let application = "stellar.io/application"
    package static let network = "stellar.io/network"
    /// The role that a client needs to enter the container: `deploy` or `admin`. It never changes after creation.
    package static let role = "stellar.io/role"
    package static let restart = "stellar.io/restart"
    /// The label that enables containerd's restart monitor, which would conflict with the agent's own restarts and
    /// backoff. It is never set in containerd, and only shown to clients for compatibility with the original Stellar.
    static let restartStatus = "containerd.io/restart.status"

    /// The labels stored in containerd. Stellar's labels override the service's own.
    package static func labels(of service: Service, app: String) -> [String: String] {
        var labels = service.labels.dictionary
        labels[application] = app
        if service.network { labels[network] = "true" }
        if service.restart.condition != .never { labels[restart] = "true" }
        return labels
    }

    /// The labels shown to clients.
    package static func shown(of service: Service, app: String) -> [String: String] {
        var labels = labels(of: service, app: app)
        if service.restart.condition == .always, service.restart.maxRetries == nil { labels[restartStatus] = "running" }
        return labels
    }
}
