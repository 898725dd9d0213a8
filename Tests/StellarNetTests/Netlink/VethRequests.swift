import CStellarLinux

@testable import StellarNet

// The CNI plugin creates the ports of a bridge. Tests create their own with these requests.

extension LinkRequest {
    /// `ip link add NAME type veth peer name PEER`
    static func createVeth(_ name: String, peer: String) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: 0, flags: NLM_F_CREATE | NLM_F_EXCL)
        message.attribute(Int(IFLA_IFNAME), string: name)
        message.nested(Int(IFLA_LINKINFO)) { information in
            information.attribute(Int(IFLA_INFO_KIND), string: "veth")
            information.nested(Int(IFLA_INFO_DATA)) { data in
                data.nested(Int(VETH_INFO_PEER)) { end in
                    end.appendInformation(index: 0, flags: 0, change: 0)
                    end.attribute(Int(IFLA_IFNAME), string: peer)
                }
            }
        }
        return message
    }

    /// `ip link set dev INDEX master MASTER`; 0 takes it off its bridge.
    static func set(_ index: Int32, master: Int32) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: index)
        message.attribute(Int(IFLA_MASTER), number: master)
        return message
    }
}

extension RouteSession {
    /// Creates a veth pair.
    mutating func createVeth(_ name: String, peer: String) throws {
        try Self.checkName(name)
        try Self.checkName(peer)
        try session.execute(LinkRequest.createVeth(name, peer: peer), "create veth pair \(name), \(peer)")
    }

    /// Attaches `link` to the bridge `master`, or detaches it if `master` is nil.
    mutating func setMaster(of link: Link, to master: Link?) throws {
        let request = LinkRequest.set(link.index, master: master?.index ?? 0)
        try session.execute(request, "set the master of \(link.name) to \(master?.name ?? "none")")
    }
}
