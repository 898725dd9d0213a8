extension Service {
    /// The role with which a service's replicas may call the API. The raw values are those used in app files.
    public enum APIRole: String, Sendable, Hashable, CaseIterable {
        /// Read-only access, excluding secrets.
        case view
        /// The access of ``view``, plus permission to change apps.
        case deploy
        /// Full access, as for a cluster administrator.
        case admin
    }

    /// The user namespace of a service's containers. See user_namespaces(7). The raw values are those used in app
    /// files.
    public enum UserNamespace: String, Sendable, Hashable, CaseIterable {
        /// Use the node's user namespace. Root in the container is root on the node, with fewer capabilities.
        case host
        /// Map the container's users to a per-app range of unprivileged IDs on the node.
        case auto
    }
}
