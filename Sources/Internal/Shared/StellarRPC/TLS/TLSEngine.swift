internal import CStellarOpenSSL
package import NIOCore

/// A TLS connection that is independent of any socket. Each method returns the effects to perform, in order.
///
/// ## Design
/// OpenSSL reads from and writes to two memory BIOs. Each call here empties the second one: OpenSSL's output becomes an
/// effect, even when the call failed (an alert gives the peer the reason). After `.failed` or `.ended` the engine
/// returns no more effects. It does not wait or keep time; the driver limits the handshake's time.
package struct TLSEngine: ~Copyable {
    package enum Side: Sendable, Hashable {
        /// The associated value is the name that the server's certificate must be for.
        case client(expecting: String)
        /// The associated value is the URI that the server's certificate must have
        /// (``RPCTLSConfiguration/Client/serverURI``).
        case clientOfURI(String)
        case server
    }

    package enum Effect: Sendable, Equatable {
        /// Ciphertext for the peer.
        case send(ByteBuffer)

        /// The handshake is complete. Emitted once.
        case established(TLSEstablished)

        /// Decrypted data from the peer.
        case deliver(ByteBuffer)

        /// The peer sent close_notify. No effects follow.
        case ended

        /// The connection failed. No effects follow.
        case failed(RPCTLSError)
    }

    /// Returns whether an otherwise valid peer certificate has been revoked.
    package typealias Revocation = @Sendable (RPCPeerCertificate) -> Bool

    private enum State {
        case handshaking
        case established
        case done
    }

    /// The amount of plaintext encrypted at a time: four 16 KiB records. This bounds OpenSSL's output buffer, which
    /// never shrinks.
    private static let writeChunkBytes = 65_536

    /// The first bytes of HTTP/2 without TLS (RFC 9113, section 3.4). No TLS record begins with them.
    private static let plaintextOpening = Array("PRI *".utf8)

    /// The alert unexpected_message (RFC 8446, section 6.2). OpenSSL would close without a response. A client that
    /// knows the form of an alert (``PlaintextProbe``) learns from this one that the server speaks TLS.
    private static let plaintextAlert: [UInt8] = [21, 3, 1, 0, 2, 2, 10]

    var isRevoked: Revocation?
    var requiresHTTP2 = true
    private let ssl: OpaquePointer
    private let input: OpaquePointer
    private let output: OpaquePointer
    private let side: Side
    private var state = State.handshaking
    /// A client's first bytes, up to the length of `plaintextOpening`.
    private var opening: [UInt8] = []

    /// Takes ownership of a new `SSL` object.
    init(taking ssl: OpaquePointer, side: Side) throws(RPCTLSError) {
        guard let input = BIO_new(BIO_s_mem()), let output = BIO_new(BIO_s_mem()) else {
            SSL_free(ssl)
            throw RPCTLSError(.configuration, "OpenSSL is out of memory")
        }
        // An empty BIO means "later", not "end of file".
        _ = COpenSSL_BIO_set_mem_eof_return(input, -1)
        _ = COpenSSL_BIO_set_mem_eof_return(output, -1)
        SSL_set_bio(ssl, input, output)
        self.ssl = ssl
        self.input = input
        self.output = output
        self.side = side
    }

    deinit { SSL_free(ssl) }

    package var isEstablished: Bool { state == .established }

    /// Starts the handshake. A client sends first.
    package mutating func start() -> [Effect] {
        state == .handshaking ? advance() : []
    }

    /// Processes ciphertext from the peer, which need not end on a record boundary.
    package mutating func receive(_ bytes: ByteBuffer) -> [Effect] {
        guard state != .done, bytes.readableBytes > 0 else { return [] }
        if opening.count < Self.plaintextOpening.count {
            opening += bytes.readableBytesView.prefix(Self.plaintextOpening.count - opening.count)
        }
        let taken = bytes.withUnsafeReadableBytes { BIO_write(input, $0.baseAddress, CInt(clamping: $0.count)) }
        guard taken == bytes.readableBytes else {
            state = .done
            return [.failed(RPCTLSError(.protocolViolation, "OpenSSL is out of memory"))]
        }
        return advance()
    }

    /// Encrypts plaintext for the peer. The driver keeps plaintext until the handshake is done.
    package mutating func send(_ plaintext: ByteBuffer) -> [Effect] {
        guard state == .established else { return [] }
        var effects: [Effect] = []
        var failure: RPCTLSError?
        var ciphertext = ByteBuffer()
        // A record of 16 KiB grows by less than 32 bytes.
        ciphertext.reserveCapacity(plaintext.readableBytes + plaintext.readableBytes / 512 + 32)
        plaintext.withUnsafeReadableBytes { bytes in
            var rest = bytes[...]
            while failure == nil, !rest.isEmpty {
                let chunk = UnsafeRawBufferPointer(rebasing: rest.prefix(Self.writeChunkBytes))
                rest = rest.dropFirst(chunk.count)
                OpenSSLFailure.clear()
                let result = SSL_write(ssl, chunk.baseAddress, CInt(chunk.count))
                if result != CInt(chunk.count) { failure = describe(result) }
                drain(into: &ciphertext)
            }
        }
        if ciphertext.readableBytes > 0 { effects.append(.send(ciphertext)) }
        if let failure {
            state = .done
            effects.append(.failed(failure))
        }
        return effects
    }

    /// Ends the output of this side: close_notify.
    package mutating func close() -> [Effect] {
        guard state != .done else { return [] }
        let established = state == .established
        state = .done
        OpenSSLFailure.clear()
        // During a handshake OpenSSL treats it as an error, and the peer has no use for it.
        if established { SSL_shutdown(ssl) }
        OpenSSLFailure.clear()
        return output(then: nil)
    }

    // MARK: - Steps

    private mutating func advance() -> [Effect] {
        var effects: [Effect] = []
        if state == .handshaking {
            OpenSSLFailure.clear()
            let result = SSL_do_handshake(ssl)
            guard result == 1 else {
                guard !wantsMore(result) else { return output(then: nil) }
                state = .done
                let failure = describe(result)
                guard side == .server, opening == Self.plaintextOpening else {
                    return output(then: .failed(failure))
                }
                OpenSSLFailure.clear()
                return [
                    .send(ByteBuffer(bytes: Self.plaintextAlert)),
                    .failed(RPCTLSError(.notTLS, "the peer speaks HTTP/2 without TLS")),
                ]
            }
            let session = established
            if let error = objection(to: session.peerCertificate) {
                state = .done
                SSL_shutdown(ssl)
                OpenSSLFailure.clear()
                return output(then: .failed(error))
            }
            state = .established
            // Keep the record buffers for authenticated peers. Reallocating them for each small call costs as much as
            // encrypting it.
            if session.peerCertificate != nil { _ = COpenSSL_SSL_clear_mode(ssl, CLong(SSL_MODE_RELEASE_BUFFERS)) }
            effects = output(then: .established(session))
        }
        return effects.isEmpty ? read() : effects + read()
    }

    /// Runs additional checks after OpenSSL accepts the handshake, and returns the error if one fails.
    private func objection(to certificate: RPCPeerCertificate?) -> RPCTLSError? {
        guard agreedOnHTTP2 || !requiresHTTP2 else { return Self.noHTTP2 }
        if case .clientOfURI(let uri) = side, certificate?.has(uri: uri) != true {
            return Self.wrongName(certificate, uri)
        }
        guard let certificate, isRevoked?(certificate) == true else { return nil }
        return RPCTLSError(.untrusted, "the peer's certificate was revoked")
    }

    private mutating func read() -> [Effect] {
        var plaintext = ByteBuffer()
        var last: Effect?
        while true {
            OpenSSLFailure.clear()
            // At most the bytes left to decrypt, and at least room for a frame or two.
            let room = max(256, COpenSSL_BIO_pending(input), Int(SSL_pending(ssl)))
            var result: CInt = 0
            plaintext.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { space in
                result = SSL_read(ssl, space.baseAddress, CInt(clamping: space.count))
                return max(0, Int(result))
            }
            // A further read would only allocate a buffer to find nothing.
            if result > 0, COpenSSL_BIO_pending(input) == 0, SSL_has_pending(ssl) == 0 { break }
            if result > 0 { continue }
            if SSL_get_error(ssl, result) == SSL_ERROR_ZERO_RETURN {
                state = .done
                SSL_shutdown(ssl)
                OpenSSLFailure.clear()
                last = .ended
            } else if !wantsMore(result) {
                state = .done
                last = .failed(describe(result))
            }
            break
        }
        // OpenSSL's output goes before any response to the plaintext.
        var effects = output(then: plaintext.readableBytes > 0 ? .deliver(plaintext) : nil)
        if let last { effects.append(last) }
        return effects
    }

    private func wantsMore(_ result: CInt) -> Bool {
        let error = SSL_get_error(ssl, result)
        return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE
    }

    private func output(then last: Effect?) -> [Effect] {
        var ciphertext = ByteBuffer()
        drain(into: &ciphertext)
        var effects: [Effect] = ciphertext.readableBytes > 0 ? [.send(ciphertext)] : []
        if let last { effects.append(last) }
        return effects
    }

    private func drain(into ciphertext: inout ByteBuffer) {
        while case let pending = COpenSSL_BIO_pending(output), pending > 0 {
            let count = ciphertext.writeWithUnsafeMutableBytes(minimumWritableBytes: pending) { space in
                max(0, Int(BIO_read(output, space.baseAddress, CInt(clamping: space.count))))
            }
            guard count > 0 else { return }
        }
    }

    private var agreedOnHTTP2: Bool {
        var name: UnsafePointer<UInt8>?
        var length: CUnsignedInt = 0
        SSL_get0_alpn_selected(ssl, &name, &length)
        return UnsafeBufferPointer(start: name, count: Int(length)).elementsEqual("h2".utf8)
    }

    private var established: TLSEstablished {
        var peer: RPCPeerCertificate?
        if let certificate = SSL_get1_peer_certificate(ssl) {
            // OpenSSL fails the handshake of a client whose certificate is not valid. A caller's subject must not
            // depend on that alone.
            if side != .server || SSL_get_verify_result(ssl) == X509_V_OK { peer = RPCPeerCertificate(certificate) }
            X509_free(certificate)
        }
        return TLSEstablished(peerCertificate: peer, version: String(cString: SSL_get_version(ssl)))
    }

    private static func wrongName(_ certificate: RPCPeerCertificate?, _ uri: String) -> RPCTLSError {
        let names = certificate?.uris ?? []
        let found = names.isEmpty ? "no node" : names.joined(separator: ", ")
        return RPCTLSError(.wrongName, "the server's certificate names \(found); expected \(uri)")
    }

    private static let noHTTP2 = RPCTLSError(.noApplicationProtocol, "the peer does not offer HTTP/2 (ALPN h2)")

    /// Describes the last OpenSSL error, including which side needs fixing.
    private func describe(_ result: CInt) -> RPCTLSError {
        TLSFailure.describe(
            OpenSSLFailure.take(),
            verification: TLSVerification(ssl),
            side: side,
            handshaking: SSL_is_init_finished(ssl) == 0
        )
    }
}

/// The result of a handshake. A pipeline gets it as a user inbound event, before `channelActive`.
package struct TLSEstablished: Sendable, Equatable {
    /// Verified, unless a client's verification is off.
    package var peerCertificate: RPCPeerCertificate?

    /// The protocol version, such as `TLSv1.3`.
    package var version: String
}
