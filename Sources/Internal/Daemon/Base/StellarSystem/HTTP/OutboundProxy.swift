import Glibc

/// The HTTP proxy through which the daemon reaches the internet, from its environment.
package enum OutboundProxy {
    /// The variables that make a helper program, such as Caddy or restic, use the same proxy.
    package static var environment: [String: String] {
        var variables: [String: String] = [:]
        for name in ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"] {
            variables[name] = (getenv(name.lowercased()) ?? getenv(name)).map { String(cString: $0) }
        }
        return variables
    }
}
