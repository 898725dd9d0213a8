import StellarSystem

/// Forwarding of IPv6 packets (sysctl `net.ipv6.conf.all.forwarding`, ip-sysctl.rst). All methods block.
struct IPv6Forwarding {
    private static let directory = "/proc/sys/net/ipv6/conf"
    private static let path = "\(directory)/all/forwarding"

    /// The file that lists the interfaces that existed when Stellar enabled forwarding. It is empty if the host was already
    /// forwarding. Like the sysctl, it must not survive a reboot.
    var record: String

    var isRecorded: Bool { ProcFile.read(record) != nil }

    /// Records and returns the interfaces that must not start to forward, and whether each is a bridge.
    func closedInterfaces() throws -> [(name: String, isBridge: Bool)] {
        var session = try RouteSession()
        let links = try session.links().filter { $0.master == nil && $0.name != "lo" }
        let isOff = try FileSystem.read(Self.path) == "0\n"
        if isOff || !isRecorded {
            let names = isOff ? links.map(\.name).joined(separator: "\n") : ""
            try FileReplacement.replace(record, with: Array(names.utf8))
        }
        let bridges = links.filter { $0.kind == "bridge" }.map(\.name)
        return PacketForwarding.recordedInterfaces(in: record).map { ($0, bridges.contains($0)) }
    }

    /// Enables forwarding, and keeps router advertisements working.
    ///
    /// Only the global setting decides whether packets are forwarded. Writing it also makes each interface act as a router,
    /// which is undone here, and deletes the advertised routes of each interface whose `accept_ra` is not 2.
    func enable() throws {
        guard try FileSystem.read(Self.path) == "0\n" else { return }
        let interfaces = try Disk.names(in: Self.directory).filter { $0 != "all" }
        func paths(of setting: String, at value: String) -> [String] {
            interfaces.map { "\(Self.directory)/\($0)/\(setting)" }.filter { ProcFile.read($0) == value }
        }
        let hosts = paths(of: "forwarding", at: "0\n")
        let listeners = paths(of: "accept_ra", at: "1\n")
        // An interface can disappear at any time.
        for path in listeners { try? FileSystem.write("2\n", to: path) }
        defer {
            for path in hosts { try? FileSystem.write("0\n", to: path) }
            for path in listeners { try? FileSystem.write("1\n", to: path) }
        }
        try FileSystem.write("1\n", to: Self.path)
    }

    /// Disables forwarding if Stellar enabled it.
    func restore() throws {
        if try !FileSystem.read(record).isEmpty { try FileSystem.write("0\n", to: Self.path) }
    }
}
