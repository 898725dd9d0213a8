import Glibc
import NIOCore
import NIOPosix
import StellarState
import StellarSystem

/// The result of a TCP connection attempt, which shows whether a machine or a replica is still up without its daemon.
package enum HostPresence: Sendable {
    case accepted
    /// The machine is up, but nothing listens on the port.
    case refused
    case noResponse

    /// The second attempt allows for a lost packet or a slow network.
    private static let timeouts: [TimeAmount] = [.milliseconds(300), .seconds(1)]

    /// Opens a connection and closes it again.
    ///
    /// - Parameters:
    ///   - address: An IP address and a port, as `host:port`.
    ///   - delay: The expected round trip, which is added to the timeouts.
    package static func probe(_ address: String, delay: Duration = .zero) async -> HostPresence {
        guard let place = HostPort(address), let socket = try? SocketAddress(ipAddress: place.host, port: place.port)
        else { return .noResponse }
        for timeout in timeouts where !Task.isCancelled {
            do {
                let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                    .connectTimeout(timeout + TimeAmount(delay)).connect(to: socket).get()
                channel.close(promise: nil)
                return .accepted
            } catch {
                if (error as? IOError)?.errnoCode == ECONNREFUSED { return .refused }
            }
        }
        return .noResponse
    }
}
