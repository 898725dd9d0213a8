package import StellarCore

/// The labels that Stellar sets on containers.
package enum ContainerLabels {
    package static let application = "stellar.io/application"
    package static let network = "stellar.io/network"
    /// The label for the role that a client needs to run commands in the container: `deploy` or `admin`. Its value is fixed
    /// when the container is created.
    package static let role = "stellar.io/role"
    /// For a sidecar: the ``SharedNetwork/instance`` that the container was created for.
    package static let networkOwner = "stellar.io/network-owner"
    package static let restart = "stellar.io/restart"
    /// The label that enables containerd's restart monitor, which would conflict with the agent's own restarts and
    /// backoff. It is never set in containerd, and only shown to clients for compatibility with the original Stellar.
    static let restartStatus = "containerd.io/restart.status"

    /// The labels to store on a service's containers in containerd. Stellar's labels override service labels with the same
    /// key.
    package static func labels(of service: Service, app: String) -> [String: String] {
        var labels = service.labels.dictionary
        labels[application] = app
        if service.network { labels[network] = "true" }
        if service.restart.condition != .never { labels[restart] = "true" }
        return labels
    }

    /// The container labels that the API reports: the stored labels, plus ``restartStatus`` for services that always
    /// restart.
    package static func shown(of service: Service, app: String) -> [String: String] {
        var labels = labels(of: service, app: app)
        if service.restart.condition == .always, service.restart.maxRetries == nil { labels[restartStatus] = "running" }
        return labels
    }

    /// Hides the values in a list of `KEY=VALUE`, except for the labels that only Stellar can set, and those of a site.
    package static func withoutUsersValues(_ list: [String]) -> [String] {
        list.flatMap { label in
            let key = String(decoding: label.utf8.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
            return key.hasPrefix("stellar.io/") || key.hasPrefix("containerd.io/")
                || [Site.appLabel, Site.deployLabel].contains(key)
                ? [label] : Labels([key: ""]).withoutValues.list
        }
    }
}
