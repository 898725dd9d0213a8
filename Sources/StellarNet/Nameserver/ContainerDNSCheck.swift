import CStellarLinux
import Glibc
import NIOCore
import StellarCore
import StellarSystem

/// Queries the node's nameserver from a container's network namespace, so that the query passes through the host's firewall.
package enum ContainerDNSCheck {
    /// The result of the check.
    package enum Outcome: Sendable, Hashable {
        case answered
        case noAnswer(container: String)
        /// No container on this node has a network.
        case noContainer
    }

    private static let attempts = 3
    private static let timeoutMilliseconds: UInt32 = 1000
    /// A query for the SOA record of `stellar`, which needs no upstream server (RFC 1035, section 4.1).
    private static let query: [UInt8] =
        [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 7] + Array("stellar".utf8) + [0, 0, 6, 0, 1]

    /// A container can have a firewall of its own, such as a VPN's kill switch.
    private static let maximumContainers = 3

    /// Runs the check over UDP from the node's containers, until one gets an answer. Takes up to three seconds for each.
    package static func run(stateDirectory: String) async -> Outcome {
        let outcome = try? await BlockingThreads.run { () -> Outcome in
            var silent: [String] = []
            for id in try Disk.names(in: "\(stateDirectory)/ns").sorted() where silent.count < maximumContainers {
                let namespace = "\(stateDirectory)/ns/\(id)/net"
                guard var session = try? RouteSession(namespace: namespace),
                    let gateway = try session.routes().compactMap(\.gateway).first
                else { continue }
                guard let isAnswered = try? answers(gateway, from: namespace) else { continue }
                if isAnswered { return .answered }
                silent.append(id)
            }
            return silent.first.map { .noAnswer(container: $0) } ?? .noContainer
        }
        return outcome ?? .noContainer
    }

    /// Returns nil if the container's own rules keep it from sending the query.
    private static func answers(_ server: IPv4Address, from namespace: String) throws -> Bool? {
        let socket = try SystemCallError.check(
            CStellar_netns_socket(namespace, AF_INET, Int32(SOCK_DGRAM.rawValue), 0),
            "open a socket in \(namespace)"
        )
        defer { close(socket) }
        _ = CStellar_socket_timeout(socket, timeoutMilliseconds)
        let status = try SocketAddress(ipAddress: "\(server)", port: 53).withSockAddr { address, size in
            connect(socket, address, socklen_t(size))
        }
        guard status == 0 else { return false }
        var byte: UInt8 = 0
        for _ in 0..<attempts {
            if send(socket, query, query.count, 0) < 0, errno == EPERM { return nil }
            if recv(socket, &byte, 1, 0) > 0 { return true }
        }
        return false
    }
}
