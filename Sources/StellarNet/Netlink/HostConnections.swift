import CStellarLinux
import Glibc
import StellarCore

/// Closes TCP connections of the host's processes, like `ss --kill` (sock_diag(7), linux/inet_diag.h).
enum HostConnections {
    /// `SOCK_DESTROY` in linux/sock_diag.h.
    private static let destroy = 21
    /// The size of `struct inet_diag_sockid`.
    private static let socketIDBytes = 48
    /// A bit each for `TCP_ESTABLISHED` and `TCP_SYN_SENT`.
    private static let openStates: UInt32 = 0b110

    /// Closes all connections to these subnets. Pending reads and writes fail with `ECONNABORTED`. Blocks.
    ///
    /// - Throws: `EOPNOTSUPP` if the kernel was built without `CONFIG_INET_DIAG_DESTROY`.
    static func close(to subnets: [IPv4Subnet]) throws {
        var session = NetlinkSession(try KernelNetlinkSocket(protocol: Int32(NETLINK_SOCK_DIAG)))
        let list = request(type: Int(SOCK_DIAG_BY_FAMILY), socketID: repeatElement(0, count: socketIDBytes))
        for message in try session.dump(list, "list TCP connections") {
            guard let (id, peer) = socket(in: message.payload), subnets.contains(where: { $0.contains(peer) }) else {
                continue
            }
            do {
                try session.execute(request(type: destroy, socketID: id), "close a connection to \(peer)")
            } catch let error as SystemCallError where error.number == ENOENT || error.number == ESTALE {
                continue  // Already closed.
            }
        }
    }

    /// Reads the socket's ID and its remote address from a `struct inet_diag_msg`.
    static func socket(in payload: ArraySlice<UInt8>) -> (id: ArraySlice<UInt8>, peer: IPv4Address)? {
        let id = payload.dropFirst(4).prefix(socketIDBytes)
        // The remote address follows the two ports and the 16-byte local address.
        guard id.count == socketIDBytes, let peer = IPv4Address(octets: id.dropFirst(20).prefix(4)) else { return nil }
        return (id, peer)
    }

    /// Builds a `struct inet_diag_req_v2`.
    private static func request(type: Int, socketID: some Sequence<UInt8>) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: type)
        message.append(UInt8(AF_INET))
        message.append(UInt8(IPPROTO_TCP))
        message.append(UInt16(0))  // extensions, padding
        message.append(openStates)
        for byte in socketID { message.append(byte) }
        return message
    }
}
