import CStellarLinux
import Glibc
import StellarSystem

/// A process of `wireguard-go`, which carries a device's packets where the kernel has no WireGuard.
struct WireGuardProcess {
    /// For `SO_RCVBUFFORCE` (socket(7)): about 900 packets.
    ///
    /// Debian 12's version keeps the kernel's default of 90, and has no option for it. Under load it then drops a tenth of the
    /// packets, and TCP is a fifth slower. More would only add delay.
    private static let receiveBufferBytes: Int32 = 1 << 20

    private var pid: Int32

    /// Finds the process of a device. It blocks.
    init?(device: String) {
        let network = try? FileSystem.namespace("net", of: "self")
        let found = ((try? FileSystem.names(in: "/proc")) ?? []).compactMap { Int32($0) }.first { pid in
            // Users and containers can give their programs this name, too.
            guard ProcFile.read("/proc/\(pid)/comm") == "wireguard-go\n",
                (try? FileSystem.namespace("net", of: "\(pid)")) == network,
                Self.realUser(status: ProcFile.read("/proc/\(pid)/status") ?? "") == getuid()
            else { return false }
            return ProcFile.commandLine(of: pid)?.last == device
        }
        guard let found else { return nil }
        pid = found
    }

    /// The user who started a process, of its file `status` (proc_pid_status(5)). The effective user of a setuid program is
    /// always root.
    static func realUser(status: String) -> uid_t? {
        let fields = status.split(separator: "\n").first { $0.hasPrefix("Uid:") }?.split(separator: "\t")
        return fields?.dropFirst().first.flatMap { uid_t($0) }
    }

    /// Enlarges the receive buffer of its socket for IPv4. It blocks.
    ///
    /// - Returns: false while it has no such socket. A refusal of the kernel is final, and no error: the tunnel works without.
    func enlargeReceiveBuffer() -> Bool {
        ((try? FileSystem.names(in: "/proc/\(pid)/fd")) ?? []).compactMap { Int32($0) }.contains { number in
            let socket = CStellar_copy_descriptor(pid, number)
            guard socket >= 0 else { return socket != -EBADF }
            defer { close(socket) }
            guard Self.option(SO_DOMAIN, of: socket) == AF_INET,
                Self.option(SO_PROTOCOL, of: socket) == Int32(IPPROTO_UDP)
            else { return false }
            // The kernel doubles what it is given. Later versions set more by themselves.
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
