import CStellarLinux
import Glibc

/// A netlink transport. Tests substitute their own.
protocol NetlinkSocket {
    func send(_ bytes: [UInt8]) throws(SystemCallError)
    /// One datagram and its sender's port id.
    func receive() throws(SystemCallError) -> (bytes: [UInt8], sender: UInt32)
}

/// A socket to the kernel. Its calls block: use it on ``BlockingThreads``.
final class KernelNetlinkSocket: NetlinkSocket {
    /// The kernel fills dumps into buffers of at most 32 KiB (`NLMSG_GOODSIZE` and the reader's own size, linux/netlink.h).
    private static let bufferBytes = 64 * 1024
    /// The kernel responds in microseconds; a lost response must not block a thread for ever.
    private static let timeoutMilliseconds: UInt32 = 5000

    private let descriptor: Int32

    /// Opens an rtnetlink socket in the namespace at `namespace`, or in the daemon's own.
    init(namespace: String? = nil) throws(SystemCallError) {
        if let namespace {
            descriptor = try SystemCallError.check(
                CStellar_netlink_socket_in(namespace),
                "open a netlink socket in \(namespace)"
            )
        } else {
            descriptor = try SystemCallError.check(CStellar_netlink_socket(NETLINK_ROUTE), "open a netlink socket")
        }
        _ = CStellar_socket_timeout(descriptor, Self.timeoutMilliseconds)
    }

    /// Opens a socket of another family than rtnetlink, such as `NETLINK_NETFILTER`.
    init(protocol family: Int32) throws(SystemCallError) {
        descriptor = try SystemCallError.check(CStellar_netlink_socket(family), "open a netlink socket")
        _ = CStellar_socket_timeout(descriptor, Self.timeoutMilliseconds)
    }

    deinit {
        close(descriptor)
    }

    func send(_ bytes: [UInt8]) throws(SystemCallError) {
        try SystemCallError.check(CStellar_netlink_send(descriptor, bytes, bytes.count), "send to netlink")
    }

    func receive() throws(SystemCallError) -> (bytes: [UInt8], sender: UInt32) {
        var sender: UInt32 = 0
        var result = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: Self.bufferBytes) { buffer, count in
            result = CStellar_netlink_receive(descriptor, buffer.baseAddress, buffer.count, &sender)
            count = max(0, min(result, buffer.count))
        }
        guard result >= 0 else { throw SystemCallError(Int32(-result), "receive from netlink") }
        guard result <= Self.bufferBytes else { throw SystemCallError(EMSGSIZE, "receive from netlink") }
        return (bytes, sender)
    }
}

/// Sends one request at a time and collects its response.
///
/// Accepts only messages from the kernel (port ID 0) with the request's sequence number. Leftovers from earlier
/// requests are dropped.
struct NetlinkSession {
    /// How often a dump is repeated when the table changes meanwhile.
    static let maximumDumpAttempts = 8
    /// The maximum number of datagrams in one response. A table of 100,000 routes takes about 600.
    static let maximumDatagrams = 65_536

    private let socket: any NetlinkSocket
    private var sequence: UInt32

    init(_ socket: any NetlinkSocket, firstSequence: UInt32 = 1) {
        self.socket = socket
        sequence = firstSequence
    }

    /// Sends a request that changes something and waits for the acknowledgement. `operation` names it in errors.
    ///
    /// - Parameter ignored: The `errno` values that count as success, because they mean that there is nothing to change.
    mutating func execute(_ request: NetlinkMessageBuilder, _ operation: String, ignoring ignored: Int32...) throws {
        do {
            _ = try send(request, flags: NLM_F_ACK, operation)
        } catch let error as SystemCallError where ignored.contains(error.number) {}
    }

    /// Sends one or more requests as an nftables transaction, and waits for the result.
    ///
    /// They share a sequence number and only the last is acknowledged, so the first response is an error if anything failed.
    mutating func execute(nftablesBatch requests: [NetlinkMessageBuilder], _ operation: String) throws {
        sequence &+= 1
        // NFNL_MSG_BATCH_BEGIN and NFNL_MSG_BATCH_END, whose struct nfgenmsg names NFNL_SUBSYS_NFTABLES.
        var batch = [NetlinkMessageBuilder(type: 16), NetlinkMessageBuilder(type: 17)]
        for index in batch.indices { batch[index].append(UInt32(10).bigEndian) }
        batch.insert(contentsOf: requests, at: 1)
        var bytes: [UInt8] = []
        for (index, message) in batch.enumerated() {
            bytes += message.finished(sequence: sequence, extraFlags: index == requests.count ? NLM_F_ACK : 0)
        }
        try socket.send(bytes)
        _ = try response(operation)
    }

    /// Sends a request for one object.
    mutating func get(_ request: NetlinkMessageBuilder, _ operation: String) throws -> NetlinkMessage {
        guard let message = try send(request, flags: NLM_F_ACK, operation).messages.first else {
            throw SystemCallError(ENOENT, operation)
        }
        return message
    }

    /// Dumps a whole table, retrying if it changes during the dump.
    mutating func dump(_ request: NetlinkMessageBuilder, _ operation: String) throws -> [NetlinkMessage] {
        for _ in 0..<Self.maximumDumpAttempts {
            let response = try send(request, flags: NLM_F_ROOT | NLM_F_MATCH, operation)
            if !response.interrupted { return response.messages }
        }
        throw SystemCallError(
            EAGAIN,
            operation,
            detail: "the table changed during each of \(Self.maximumDumpAttempts) dumps"
        )
    }

    private mutating func send(
        _ request: NetlinkMessageBuilder,
        flags: Int32,
        _ operation: String
    ) throws -> (messages: [NetlinkMessage], interrupted: Bool) {
        sequence &+= 1
        try socket.send(request.finished(sequence: sequence, extraFlags: flags))
        return try response(operation)
    }

    private func response(_ operation: String) throws -> (messages: [NetlinkMessage], interrupted: Bool) {
        var messages: [NetlinkMessage] = []
        var interrupted = false
        for _ in 0..<Self.maximumDatagrams {
            let (bytes, sender) = try socket.receive()
            guard sender == 0 else { continue }
            for message in try NetlinkParser.messages(in: bytes[...]) where message.header.sequence == sequence {
                interrupted = interrupted || message.header.flags & UInt16(NLM_F_DUMP_INTR) != 0
                switch Int32(message.header.type) {
                case NLMSG_NOOP:
                    continue
                case NLMSG_ERROR:
                    let acknowledgement = try NetlinkAcknowledgement(message)
                    guard acknowledgement.errno == 0 else {
                        throw SystemCallError(acknowledgement.errno, operation, detail: acknowledgement.message)
                    }
                    return (messages, interrupted)
                case NLMSG_DONE:
                    // A dump reports its error code in its final message.
                    let error: Int32 = NetlinkParser.number(message.payload.prefix(4)) ?? 0
                    guard error >= 0 else { throw SystemCallError(-error, operation) }
                    return (messages, interrupted)
                default:
                    messages.append(message)
                }
            }
        }
        throw SystemCallError(
            EMSGSIZE,
            operation,
            detail: "more than \(Self.maximumDatagrams) datagrams in one response"
        )
    }
}
