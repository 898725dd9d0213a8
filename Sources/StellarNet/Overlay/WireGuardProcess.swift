import CStellarLinux
import Glibc
import StellarSystem

/// A `wireguard-go` process, which implements a device if the kernel lacks WireGuard.
struct WireGuardProcess {
    /// For `SO_RCVBUFFORCE` (socket(7)): about 900 packets.
    ///
    /// Debian 12's version keeps the kernel's default of 90, and has no option for it. Under load it then drops a tenth of the
    /// packets, and TCP is a fifth slower. More would only add delay.
    private static let receiveBufferBytes: Int32 = 1 << 20

    private var pid: Int32

    /// Finds the process for a device. Blocks.
    init?(device: String) {
        let found = ((try? Disk.names(in: "/proc")) ?? []).compactMap { Int32($0) }.first { pid in
            // The name alone proves nothing, because any user or container can choose it.
            guard ProcFile.read("/proc/\(pid)/comm") == "wireguard-go\n",
                ProcFile.sharesNamespace("net", with: pid),
                Self.realUser(status: ProcFile.read("/proc/\(pid)/status") ?? "") == getuid()
            else { return false }
            return ProcFile.commandLine(of: pid)?.last == device
        }
        guard let found else { return nil }
        pid = found
    }

    /// Reads the real user ID from a `status` file (proc_pid_status(5)). The effective ID of a setuid process would be
    /// root.
    static func realUser(status: String) -> uid_t? {
        let fields = status.split(separator: "\n").first { $0.hasPrefix("Uid:") }?.split(separator: "\t")
        return fields?.dropFirst().first.flatMap { uid_t($0) }
    }

    /// Enlarges the receive buffer of the process's IPv4 socket. Blocks.
    ///
    /// - Returns: False if the socket is not open yet. A kernel error is ignored, because the tunnel still works.
    func enlargeReceiveBuffer() -> Bool {
        ((try? Disk.names(in: "/proc/\(pid)/fd")) ?? []).compactMap { Int32($0) }.contains { number in
            let socket = CStellar_copy_descriptor(pid, number)
            guard socket >= 0 else { return socket != -EBADF }
            defer { close(socket) }
            guard Self.option(SO_DOMAIN, of: socket) == AF_INET,
                Self.option(SO_PROTOCOL, of: socket) == Int32(IPPROTO_UDP)
            else { return false }
            // The kernel doubles the requested size. Newer wireguard-go versions already set a larger buffer.
            var bytes = Self.receiveBufferBytes
            if Self.option(SO_RCVBUF, of: socket) ?? 0 < 2 * bytes {
                setsockopt(socket, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, socklen_t(MemoryLayout<Int32>.size))
            }
            return true
        }
    }

    private static func option(_ name: Int32, of socket: Int32) -> Int32? {
        var (value, length) = (Int32(0), socklen_t(MemoryLayout<Int32>.size))
        return getsockopt(socket, SOL_SOCKET, name, &value, &length) == 0 ? value : nil
    }
}
