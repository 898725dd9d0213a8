import Glibc
package import NIOCore

/// A single HTTP/1 request on its own connection, used for health checks and for the daemon's helper processes.
///
/// Uses a raw socket, because setting up a NIO channel costs as much as the kernel's work for the whole connection.
package struct HTTPExchange: Sendable {
    /// - Parameters:
    ///   - request: The complete request. It must ask the server to close the connection.
    ///   - limit: The maximum number of response bytes to read. The rest is discarded.
    ///   - timeout: The timeout for the whole exchange, including connecting.
    ///   - isEnough: Returns true if the partial response is sufficient. Pass nil to read to the end.
    /// - Throws: `IOError` if the connection fails, or ``NoHTTPResponse`` if no HTTP response arrives in time.
    package static func response(
        to request: String,
        at address: SocketAddress,
        limit: Int,
        timeout: Duration,
        isEnough: (@Sendable (HTTPResponse) -> Bool)? = nil
    ) async throws -> HTTPResponse {
        try await withCheckedThrowingContinuation { caller in
            ExchangeThread.shared.add(
                HTTPExchange(
                    address: address,
                    unsent: ArraySlice(request.utf8),
                    limit: limit,
                    end: .now + timeout,
                    isEnough: isEnough,
                    caller: caller
                )
            )
        }
    }

    private static let readBytes = 16 << 10

    let address: SocketAddress
    private(set) var unsent: ArraySlice<UInt8>
    let limit: Int
    let end: ContinuousClock.Instant
    let isEnough: (@Sendable (HTTPResponse) -> Bool)?
    let caller: CheckedContinuation<HTTPResponse, any Error>
    private(set) var descriptor: Int32 = -1
    private(set) var received: [UInt8] = []
    /// The `errno` to report if the request was not sent.
    private(set) var failure = ETIMEDOUT
    private(set) var isOver = false

    /// The poll events to wait for.
    var interest: pollfd { pollfd(fd: descriptor, events: Int16(unsent.isEmpty ? POLLIN : POLLOUT), revents: 0) }

    mutating func start() {
        let kind = SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
        descriptor = socket(address.protocol.rawValue, Int32(kind), 0)
        guard descriptor >= 0 else { return fail(errno) }
        // Delay the handshake's final ACK, so that it is sent together with the request (tcp(7)).
        var off: Int32 = 0
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_QUICKACK, &off, socklen_t(MemoryLayout<Int32>.size))
        let error = address.withSockAddr { connect(descriptor, $0, socklen_t($1)) == 0 ? 0 : errno }
        // For a local peer, the handshake has already completed.
        if error == 0 || error == EINPROGRESS { advance() } else { fail(error) }
    }

    /// Sends or reads once, without waiting.
    mutating func advance() {
        guard unsent.isEmpty else {
            let count = unsent.withUnsafeBytes { send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            if count >= 0 { unsent.removeFirst(count) } else if errno != EAGAIN { fail(errno) }
            return
        }
        var isClosed = false
        let room = min(Self.readBytes, limit - received.count)
        let bytes = [UInt8](unsafeUninitializedCapacity: room) { buffer, count in
            let result = read(descriptor, buffer.baseAddress, room)
            (count, isClosed) = (max(result, 0), result == 0 || result < 0 && errno != EAGAIN)
        }
        received += bytes
        isOver = isClosed || received.count >= limit || isEnough.flatMap { HTTPResponse(received).map($0) } ?? false
    }

    private mutating func fail(_ error: Int32) { (failure, isOver) = (error, true) }

    /// Closes the connection and passes the received bytes to the caller.
    func finish() {
        if descriptor >= 0 { close(descriptor) }
        guard unsent.isEmpty else { return caller.resume(throwing: IOError(errnoCode: failure, reason: "connect")) }
        guard let response = HTTPResponse(received) else { return caller.resume(throwing: NoHTTPResponse()) }
        caller.resume(returning: response)
    }
}

/// The server sent an invalid HTTP response, or did not respond in time.
package struct NoHTTPResponse: Error {}
