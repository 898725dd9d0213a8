import StellarCore
import StellarRPC

/// An HTTP request, and the checks that need no credentials.
struct GatewayRequest: Sendable {
    /// The size limit in bytes. No route takes more than a few short parameters.
    static let maximumBodyBytes = 4096

    var method = "GET"
    /// The path and the query, as sent.
    var target: String
    var host = ""
    var origin: String?
    var authorization: String?
    var body: [UInt8] = []
    /// Whether the gateway itself terminated TLS.
    var usesTLS = false
    /// Whether the request came through the tunnel of `sctl dashboard`.
    var isInTunnel = false
    var ends = Caller.Ends(client: "", server: "")

    var path: String { String(target.prefix { $0 != "?" }) }

    /// The token of an `Authorization: Bearer` header (RFC 6750, section 2.1).
    var token: String? {
        guard let words = authorization?.split(separator: " "), words.count == 2, words[0].lowercased() == "bearer"
        else { return nil }
        return String(words[1])
    }

    /// Refuses requests from pages of other origins, and names that an attacker could point at this node (DNS rebinding).
    ///
    /// - Throws: `RPCError` with `permissionDenied`.
    func checkOrigin(node: String, publishedHost: String?) throws(RPCError) {
        let authority = host.lowercased()
        let name = String(authority.prefix { $0 != ":" })
        let isAddress = IPv4Address(name) != nil || authority.hasPrefix("[")
        guard isAddress || ["localhost", node.lowercased(), publishedHost].contains(name) else {
            throw RPCError(
                .permissionDenied,
                "unknown host name \"\(name.prefix(100))\"; use the node's name or IP address, or publish the name "
                    + "with: \(Remedy("dashboard", "--publish", "HOST"))"
            )
        }
        // The proxy has already terminated TLS for the published name.
        let own = (usesTLS || name == publishedHost ? "https://" : "http://") + authority
        guard origin ?? own == own else {
            throw RPCError(.permissionDenied, "cross-origin requests are not allowed; Origin must be \(own)")
        }
    }

    /// The query parameters of a GET, or the members of the JSON object in the body of any other request.
    ///
    /// - Throws: `RPCError` with `invalidArgument`.
    func parameters() throws(RPCError) -> [String: String] {
        var values: [String: String] = [:]
        if method == "GET" {
            for pair in target.drop(while: { $0 != "?" }).dropFirst().split(separator: "&") {
                let name = pair.prefix { $0 != "=" }
                values[String(name)] = PercentEncoding.decode(String(pair[name.endIndex...].dropFirst()))
            }
        } else if !body.isEmpty {
            let root: JSONNode? = try? JSONReader.read(TextFile(body).validated(), maximumSize: Self.maximumBodyBytes)
            guard let members = root?.objectMembers else {
                throw RPCError(.invalidArgument, "the body must be a JSON object")
            }
            for member in members {
                guard let value = member.node.scalar else {
                    throw RPCError(.invalidArgument, "\(member.name) must be a string or a number")
                }
                values[member.name] = value
            }
        }
        return values
    }
}
