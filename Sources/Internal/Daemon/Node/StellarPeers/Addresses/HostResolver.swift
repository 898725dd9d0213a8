import NIOPosix
import StellarAPI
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
        thread.submit { _ in continuation.yield(SocketLink.resolve(host, includesIPv6: includesIPv6)) }
        async let _: Void = {
            try? await clock.sleep(for: Self.timeout)
            continuation.finish()
        }()
        return await results.first { _ in true } ?? []
    }
}
