import Glibc
import NIOPosix
package import StellarSystem

/// Resolves names with the host's resolver.
package enum HostResolver {
    private static let timeout = Duration.seconds(3)

    /// The IP addresses of a name; empty if it has none or the resolver is too slow.
    package static func addresses(of host: String, includesIPv6: Bool, clock: HostClock) async -> Set<String> {
        // getaddrinfo(3) blocks and cannot be cancelled, so it gets a thread of its own, which is not waited for.
        let (results, continuation) = AsyncStream.makeStream(of: Set<String>.self)
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        defer { thread.shutdownGracefully { _ in } }
        thread.submit { _ in continuation.yield(Self.lookUp(host, family: includesIPv6 ? AF_UNSPEC : AF_INET)) }
        async let _: Void = {
            try? await clock.sleep(for: Self.timeout)
            continuation.finish()
        }()
        return await results.first { _ in true } ?? []
    }

    private static func lookUp(_ host: String, family: Int32) -> Set<String> {
        var hints = addrinfo()
        hints.ai_family = family
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, nil, &hints, &list) == 0, let first = list else { return [] }
        defer { freeaddrinfo(first) }
        let addresses = sequence(first: first.pointee) { $0.ai_next?.pointee }.map { entry in
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
        return Set(addresses)
    }
}
