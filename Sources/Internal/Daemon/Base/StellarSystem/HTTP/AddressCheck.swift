import CStellarCurl
import StellarCore

/// The scope of an IP address, ordered from narrowest to widest. Local and private servers often need no authentication.
package enum AddressScope: Sendable, Comparable {
    /// Loopback and link-local addresses, which include the metadata services of clouds.
    case host
    case privateNetwork
    case internet

    /// - Parameter address: In the form of inet_ntop(3).
    package init(of address: String) {
        let address = String(address.trimmingPrefix("::ffff:"))
        let isLocal =
            ["::", "::1"].contains(address) || ["0.", "127.", "169.254.", "fe80:"].contains { address.hasPrefix($0) }
        self = isLocal ? .host : PublicIP.contains(address) ? .internet : .privateNetwork
    }
}

/// Stops a request before it is sent, unless ``HTTPRequest/allowsAddress`` accepts its server.
///
/// It checks the address of the connection, not the URL, because any DNS name can resolve to any address.
final class AddressCheck {
    private let url: URLParts?
    private let allows: (String) -> Bool
    /// The address at which the request was stopped.
    private(set) var refused: String?

    init(url: String, allows: @escaping (String) -> Bool) {
        self.url = URLParts(url)
        self.allows = allows
    }

    /// The caller keeps this object alive until the transfer ends.
    func install(on handle: UnsafeMutableRawPointer) {
        CCurl_setPointer(handle, CURLOPT_PREREQDATA, Unmanaged.passUnretained(self).toOpaque())
        // Also called for a connection that is reused (CURLOPT_PREREQFUNCTION(3)).
        CCurl_setConnectedCallback(handle) { context, address, _, port, _ in
            guard let context, let address else { return CURL_PREREQFUNC_ABORT }
            let check = Unmanaged<AddressCheck>.fromOpaque(context).takeUnretainedValue()
            return check.allows(String(cString: address), port: Int(port)) ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT
        }
    }

    private func allows(_ address: String, port: Int) -> Bool {
        var server = address
        // A connection to another port than the URL's goes to the node's HTTP proxy, which resolves names itself.
        if let url, url.port != port {
            server = url.host.filter { $0 != "[" && $0 != "]" }
            guard server.contains(":") || IPv4Address(server) != nil else { return true }
        }
        if !allows(server) { refused = server }
        return refused == nil
    }
}
