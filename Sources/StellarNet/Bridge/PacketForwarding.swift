import StellarCore
import StellarSystem

/// Forwarding of packets between the host's interfaces (sysctl `net.ipv4.ip_forward`, ip-sysctl.rst).
enum PacketForwarding {
    private static let path = "/proc/sys/net/ipv4/ip_forward"

    static var isOff: Bool { ProcFile.read(path) == "0\n" }

    /// Enables forwarding. Blocks.
    ///
    /// - Parameters:
    ///   - record: The file that remembers the result across restarts of the daemon. Like the sysctl, it must not survive a
    ///     reboot.
    ///   - bridge: Stellar's bridge. It and its overlay devices exist already if something has turned forwarding off again.
    /// - Returns: The interfaces that existed when Stellar enabled forwarding. Empty if the host was already forwarding.
    static func enable(record: String, bridge: String, in session: inout RouteSession) throws -> [String] {
        // List the interfaces first: one that appears after another program enables forwarding must not be included.
        let names = try interfaces(in: &session).filter { $0 != bridge && !$0.hasSuffix("-\(bridge)") }
        if try FileSystem.read(path) != "1\n" {
            try FileReplacement.replace(record, with: Array(names.sorted().joined(separator: "\n").utf8))
            try FileSystem.write("1\n", to: path)
        }
        return recordedInterfaces(in: record)
    }

    static func recordedInterfaces(in record: String) -> [String] {
        let recorded = (ProcFile.read(record) ?? "").split(separator: "\n").map(String.init)
        // iptables gives other characters a special meaning.
        return recorded.filter { $0.allSatisfy { $0.isLetter || $0.isNumber || "._-".contains($0) } }
    }

    /// Disables forwarding if ``enable(record:bridge:in:)`` enabled it, unless a newer interface may rely on it. Blocks.
    static func restore(record: String, in session: inout RouteSession) throws {
        guard let recorded = ProcFile.read(record)?.split(separator: "\n").map(String.init) else { return }
        if try interfaces(in: &session).allSatisfy(recorded.contains) { try FileSystem.write("0\n", to: path) }
        try FileSystem.remove(record)
    }

    private static func interfaces(in session: inout RouteSession) throws -> [String] {
        try session.links().filter { $0.master == nil && $0.name != "lo" }.map(\.name)
    }
}

/// Controls `route_localnet` (ip-sysctl.rst), which lets traffic from 127.0.0.1 reach a container's published port.
/// Install the ``NodeFirewall`` rules before enabling it.
enum LoopbackRouting {
    /// Returns the interfaces that lead to containers on other nodes. Blocks.
    static func links(to subnets: [IPv4Subnet]) throws -> [String] {
        guard !subnets.isEmpty else { return [] }
        var session = try RouteSession()
        let names = Dictionary(try session.links().map { ($0.index, $0.name) }) { first, _ in first }
        let found = try subnets.compactMap { try session.route(to: $0.gateway ?? $0.network)?.link }
        return Set(found.compactMap { names[$0] }).subtracting(["lo"]).sorted()
    }

    /// Sets `route_localnet` on the interfaces, skipping any that do not exist. Blocks.
    static func set(_ isOn: Bool, on interfaces: [String]) throws {
        let wanted = isOn ? "1\n" : "0\n"
        for interface in interfaces {
            let path = "/proc/sys/net/ipv4/conf/\(interface)/route_localnet"
            guard let present = ProcFile.read(path), present != wanted else { continue }
            try FileSystem.write(wanted, to: path)
        }
    }
}
