import StellarCore
import StellarSystem

extension HostFirewall {
    /// Reads this host's rules and addresses.
    ///
    /// - Throws: `StellarError` if iptables or nft is missing or fails.
    package static func read() async throws -> HostFirewall {
        let iptables: String = try await BlockingThreads.run { try ProgramSearch.require("iptables") + "-save" }
        let nft: String = try await BlockingThreads.run { try ProgramSearch.require("nft", from: "nftables") }
        var firewall: HostFirewall = HostFirewall()
        firewall.add(iptables: try await ProgramRun.output(of: iptables, [], command: iptables))
        let chains: String = try await ProgramRun.output(of: nft, ["--json", "list", "chains"], command: nft)
        for table in inputTables(in: chains) {
            firewall.add(
                nftables: try await ProgramRun.output(of: nft, ["--json", "list", "table"] + table, command: nft)
            )
        }
        firewall.entrances = try await RouteSession.open { session in
            findEntrances(try session.addresses(), links: try session.links(), routes: try session.routes())
        }
        return firewall
    }

    /// The host's addresses, without loopback ones. If it has no default route, every ordinary interface counts as an uplink.
    private static func findEntrances(_ addresses: [InterfaceAddress], links: [Link], routes: [Route]) -> [Entrance] {
        let uplinks: [Int32] = routes.filter { $0.destination.prefixLength == 0 }.compactMap(\.link)
        return addresses.compactMap { own -> Entrance? in
            guard own.address.octets[0] != 127, let link = links.first(where: { $0.index == own.link }) else {
                return nil
            }
            let isOrdinary: Bool = !["bridge", "wireguard", "tun"].contains(link.kind ?? "")
            let isUplink: Bool = uplinks.isEmpty ? isOrdinary : uplinks.contains(link.index)
            return Entrance(interface: link.name, address: own.address, isUplink: isUplink)
        }
    }
}
