import NIOCore

/// The first message of a TLS client (RFC 8446, section 4.1.2).
package enum ClientHello {
    /// A key exchange group that all servers support. With another group, a server might request a second ClientHello
    /// (section 4.1.4) before it looks at the server name.
    private static let group = "P-256"

    /// - Parameter name: The server name to send as SNI (RFC 6066, section 3).
    package static func bytes(for name: String) throws(RPCTLSError) -> [UInt8] {
        let context = try TLSContext(.client(.init(serverName: name, skipVerification: true)))
        try context.offer(groups: group)
        var engine = try context.makeEngine(host: name)
        return engine.start().flatMap { effect -> [UInt8] in
            guard case .send(let bytes) = effect else { return [] }
            return Array(bytes.readableBytesView)
        }
    }
}
