import CStellarCurl

/// Stops a request before it is sent to a loopback or link-local address, where services and cloud metadata trust any caller.
///
/// It checks the address of the connection, not the URL, because any DNS name can resolve to 127.0.0.1.
final class LocalAddressCheck {
    private let port: Int?
    /// The address at which the request was stopped.
    private(set) var refused: String?

    init(url: String) {
        port = URLParts(url)?.port
    }

    /// The caller keeps this object alive until the transfer ends.
    func install(on handle: UnsafeMutableRawPointer) {
        CCurl_setPointer(handle, CURLOPT_PREREQDATA, Unmanaged.passUnretained(self).toOpaque())
        // Also called for a connection that is reused (CURLOPT_PREREQFUNCTION(3)).
        CCurl_setConnectedCallback(handle) { context, address, _, port, _ in
            guard let context, let address else { return CURL_PREREQFUNC_ABORT }
            let check = Unmanaged<LocalAddressCheck>.fromOpaque(context).takeUnretainedValue()
            return check.allows(String(cString: address), port: Int(port)) ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT
        }
    }

    private func allows(_ address: String, port: Int) -> Bool {
        // A connection to another port than the URL's goes to the node's HTTP proxy, which may run on loopback.
        guard port == self.port ?? port, Self.isLocal(address) else { return true }
        refused = address
        return false
    }

    /// - Parameter address: In the form of inet_ntop(3).
    private static func isLocal(_ address: String) -> Bool {
        let address = address.trimmingPrefix("::ffff:")
        return ["::", "::1"].contains(address)
            || ["0.", "127.", "169.254.", "fe80:"].contains { address.hasPrefix($0) }
    }
}
