import FoundationEssentials
import Glibc
import NIOCore
import NIOPosix
import StellarCore
import StellarSystem

/// Checks the passwords of HTTP basic authentication (RFC 7617) before Caddy does, within the limits of `PasswordQueue`.
///
/// Caddy starts a bcrypt computation for every request, and finishes it even if the client has left. So it first asks this
/// server, over a Unix socket, and checks only the passwords that have passed here. Each connection has one request.
package enum PasswordGate {
    /// The request headers in which Caddy names the site's accounts and the visitor's address.
    package static let accountsHeader = "Stellar-Accounts"
    package static let clientHeader = "Stellar-Client"

    /// A visitor's headers have about 32 KiB at most. The rest is for the accounts.
    fileprivate static let maximumRequestBytes = 2 << 20
    /// bcrypt reads only 72 bytes, but Caddy's cache tells longer passwords apart, so this one must too.
    private static let maximumPasswordBytes = 500

    /// The value of ``accountsHeader``.
    ///
    /// - Parameter users: bcrypt hashes by user name.
    package static func accounts(_ users: [String: String]) -> String {
        users.sorted { $0.key < $1.key }.map { Data("\($0):\($1)".utf8).base64EncodedString() }.joined(separator: ",")
    }

    /// Parses the head of an HTTP/1.1 request from Caddy. Returns nil unless it has exactly one well-formed password.
    static func attempt(in head: [UInt8]) -> PasswordQueue.Attempt? {
        let lines = head.split { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }
        func header(_ name: String) -> ArraySlice<UInt8>? {
            let found = lines.filter { $0.starts(with: "\(name): ".utf8) }
            return found.count == 1 ? found[0].dropFirst(name.utf8.count + 2) : nil
        }
        func pair(_ base64: ArraySlice<UInt8>) -> (name: [UInt8], secret: [UInt8])? {
            guard let bytes = Data(base64Encoded: Data(base64)), !bytes.contains(0),
                let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
            else { return nil }
            return (Array(bytes[..<colon]), Array(bytes[(colon + 1)...]))
        }
        let accounts = header(accountsHeader)?.split(separator: UInt8(ascii: ",")).compactMap(pair) ?? []
        guard let authorization = header("Authorization"), let client = header(clientHeader),
            let first = accounts.first,
            String(decoding: authorization.prefix(6), as: UTF8.self).lowercased() == "basic ",
            let given = pair(authorization.dropFirst(6)), given.secret.count <= maximumPasswordBytes
        else { return nil }
        let account = accounts.first { $0.name == given.name }
        let address = String(decoding: client, as: UTF8.self)
        return PasswordQueue.Attempt(
            client: network(of: address, prefixBytes: 8),
            customer: network(of: address, prefixBytes: 6),
            password: given.secret,
            hash: (account ?? first).secret,
            site: first.secret,
            isKnownUser: account != nil
        )
    }

    /// Shortens an IPv6 address to its prefix. An IPv4 address stays as it is.
    private static func network(of address: String, prefixBytes: Int) -> String {
        var bytes = [UInt8](repeating: 0, count: 16)
        guard !address.contains("."), inet_pton(AF_INET6, address, &bytes) == 1 else { return address }
        return "\(bytes.prefix(prefixBytes))"
    }

    /// Takes over from any previous server, and serves until the process exits.
    ///
    /// - Parameter owner: Caddy's user, who may connect.
    static func start(at path: String, owner: uid_t) throws(StellarError) {
        let listener = try PacketSocket.listen(at: path, owner: owner, type: SOCK_STREAM)
        let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
        let checker = NIOLoopBoundBox.makeEmptyBox(valueType: PasswordChecker.self, eventLoop: loop)
        loop.execute { checker.value = PasswordChecker(loop: loop) }
        _ = ServerBootstrap(group: loop).childChannelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                guard let checker = checker.value else { throw ChannelError.ioOnClosedChannel }
                try channel.pipeline.syncOperations.addHandler(PasswordRequest(checker: checker))
            }
        }.withBoundSocket(listener)
    }

    /// Runs bcrypt with the system's libcrypt (crypt_rn(3)). Blocking.
    static func matches(_ password: [UInt8], hash: [UInt8]) -> Bool {
        guard let crypt, hash.starts(with: "$2".utf8) else { return false }
        var space = [UInt8](repeating: 0, count: 32 << 10)
        let size = CInt(space.count)
        return space.withUnsafeMutableBytes { space in
            guard let result = crypt(password + [0], hash + [0], space.baseAddress, size) else { return false }
            // The salt before these characters has more than one spelling.
            return String(cString: result).utf8.suffix(31).elementsEqual(hash.suffix(31))
        }
    }

    private typealias Crypt =
        @convention(c) (UnsafePointer<UInt8>, UnsafePointer<UInt8>, UnsafeMutableRawPointer?, CInt) -> UnsafePointer<
            CChar
        >?

    /// The library is essential in Debian and Ubuntu. Loading it here spares the users of this module a dependency.
    private static let crypt = dlopen("libcrypt.so.1", RTLD_NOW).flatMap { dlsym($0, "crypt_rn") }.map {
        unsafeBitCast($0, to: Crypt.self)
    }
}

/// Drives ``PasswordQueue`` on one event loop.
private final class PasswordChecker {
    /// Leaves a CPU to the apps if the node has more than one.
    private static let parallelism = System.coreCount > 2 ? 2 : 1

    private let loop: any EventLoop
    private let threads = NIOThreadPool(numberOfThreads: parallelism)
    private var queue = PasswordQueue(parallelism: parallelism)
    private var channels: [PasswordQueue.RequestID: any Channel] = [:]
    private var lastID = 0

    init(loop: any EventLoop) {
        self.loop = loop
        threads.start()
    }

    func answer(_ attempt: PasswordQueue.Attempt?, on channel: any Channel) {
        lastID += 1
        let id = lastID
        channels[id] = channel
        guard let attempt else { return perform([.respond(id, .wrong)]) }
        channel.closeFuture.assumeIsolated().whenComplete { _ in
            if self.channels.removeValue(forKey: id) != nil { self.queue.cancel(id, attempt) }
        }
        perform(queue.request(id, attempt))
    }

    private func perform(_ effects: [PasswordQueue.Effect]) {
        for effect in effects {
            switch effect {
            case .check(let attempt):
                threads.runIfActive(eventLoop: loop) { PasswordGate.matches(attempt.password, hash: attempt.hash) }
                    .assumeIsolated().whenSuccess { self.perform(self.queue.checked(attempt, matches: $0)) }
            case .respond(let id, let verdict):
                guard let channel = channels.removeValue(forKey: id) else { continue }
                let head = "HTTP/1.1 \(Self.status(verdict))\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
                channel.writeAndFlush(ByteBuffer(string: head)).whenComplete { _ in channel.close(promise: nil) }
            }
        }
    }

    private static func status(_ verdict: PasswordQueue.Verdict) -> String {
        switch verdict {
        case .correct: "200 OK"
        case .wrong: "401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"restricted\""
        case .busy: "429 Too Many Requests\r\nRetry-After: 5"
        }
    }
}

/// Collects the head of one request.
private final class PasswordRequest: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let checker: PasswordChecker
    /// nil once the request is complete.
    private var head: [UInt8]? = []

    init(checker: PasswordChecker) { self.checker = checker }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        head?.append(contentsOf: unwrapInboundIn(data).readableBytesView)
        guard let count = head?.count else { return }
        guard count <= PasswordGate.maximumRequestBytes else { return context.close(promise: nil) }
        guard head?.suffix(4).elementsEqual("\r\n\r\n".utf8) == true else { return }
        checker.answer(head.take().flatMap(PasswordGate.attempt), on: context.channel)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
