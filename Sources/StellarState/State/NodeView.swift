package import StellarAPI
package import StellarCore
import SwiftProtobuf

/// One node of the cluster as this one sees it: its state in gossip, and whether a call to it failed.
package struct NodeView: Sendable, Hashable {
    package enum Status: String, Sendable, Hashable, CaseIterable {
        case alive, suspect, dead, left
        /// It is alive in gossip, and does not respond to calls.
        case unreachable
        /// Gossip does not know it.
        case unknown

        /// Why a node with this status is not alive, in words.
        fileprivate var reason: String {
            switch self {
            case .alive, .unreachable: ""
            case .suspect: "it did not respond to a ping"
            case .dead: "it does not respond to pings"
            case .left: "it left the cluster"
            case .unknown: "gossip does not know it"
            }
        }
    }

    /// A daemon that is replaced by a later version is away for seconds, and its containers go on. One that left and
    /// does not come back has likely been shut down with its machine.
    package static let leaveGrace = Duration.seconds(60)

    package var id: String
    /// `host:port` of its API; empty where it announces none.
    package var address: String
    package var labels: Labels
    package var status: Status
    /// Why a call to it failed, in words.
    private var failure: String?
    /// Ago.
    package var lastSeen: Duration
    /// `host:port` of the gossip of a second live node with this name.
    package var conflict: String?
    /// `host:port` of its gossip.
    var gossipAddress: String
    package var isSelf: Bool
    /// See ``NodeAnnouncement/isUnfit``.
    package var isUnfit = false

    /// Why it is not alive, or did not do its share, in words.
    package var reason: String {
        failure ?? (isUnfit && status == .alive ? "it cannot write to its disk" : status.reason)
    }

    /// Whether a call to it may succeed.
    package var isReachable: Bool { !isSelf && !address.isEmpty && (status == .alive || status == .suspect) }

    /// Whether it can do its share of a command now, as far as is known.
    package var isAvailable: Bool { isSelf || isReachable }

    /// Whether it gets containers that it does not have yet. One that did not respond to a ping is likely to be dead soon.
    package var takesContainers: Bool { isSelf || (isReachable && status == .alive && !isUnfit) }

    /// Whether it is one of all nodes: a node that left is not.
    package var belongs: Bool { status != .left || isSelf }

    /// All nodes: this one first, the others by name.
    ///
    /// - Parameter own: This node, with all its labels.
    package static func all(_ members: [ClusterMember], own: Node) -> [NodeView] {
        let views = members.sorted { $0.name < $1.name }.map { NodeView($0, own: own) }
        let mine = views.filter(\.isSelf)
        return (mine.isEmpty ? [itself(own)] : mine) + views.filter { !$0.isSelf }
    }

    /// This node, whatever gossip says of it.
    static func itself(_ own: Node) -> NodeView {
        NodeView(ClusterMember(name: own.id, address: "", isSelf: true), own: own)
    }

    private init(_ member: ClusterMember, own: Node) {
        let announced =
            member.isSelf
            ? NodeAnnouncement(address: own.address, labels: own.labels) : NodeAnnouncement(metadata: member.metadata)
        id = member.name
        (address, labels, isUnfit) = (announced.address, announced.labels, announced.isUnfit)
        (lastSeen, conflict, gossipAddress) = (member.lastSeen, member.conflict, member.address)
        isSelf = member.isSelf
        switch member.state {
        case .alive: status = .alive
        case .suspect: status = .suspect
        case .dead: status = .dead
        case .left: status = .left
        }
    }

    private init(_ id: String, address: String = "", _ status: Status, isSelf: Bool) {
        (self.id, self.address, self.status, self.isSelf) = (id, address, status, isSelf)
        (labels, lastSeen, gossipAddress) = (Labels(), .zero, "")
    }

    package static func own(_ node: Node) -> NodeView {
        var view = NodeView(node.id, address: node.address, .alive, isSelf: true)
        view.labels = node.labels
        return view
    }

    /// A node that a record or a command names, and that gossip does not know.
    package static func unknown(_ id: String) -> NodeView {
        NodeView(id, .unknown, isSelf: false)
    }

    /// Why there is nothing from it now, in words:
    /// `ctr-02 is dead (it does not respond to pings), last seen 3 minutes ago`.
    package var standing: String {
        let ago = lastSeen < .seconds(1) ? "just now" : "\(RelativeTime.format(lastSeen)) ago"
        let seen = status == .dead || status == .left ? ", last seen \(ago)" : ""
        return "\(id) is \(status.rawValue)\(reason.isEmpty ? "" : " (\(reason))")\(seen)"
    }

    /// What there is to say of a replica of the node while it is dead or unreachable.
    package var whatWaits: String { "it waits for \(id): \(standing)" }

    /// The node after it responded to a call, whatever gossip says.
    package var responding: NodeView {
        var view = self
        view.status = .alive
        return view
    }

    /// The node after a call failed to which any node responds.
    package func unanswered(_ why: String) -> NodeView {
        var view = without(why)
        if status == .alive { view.status = .unreachable }
        return view
    }

    /// The node after it did not do its share, for a reason that may be its own.
    package func without(_ why: String) -> NodeView {
        var view = self
        view.failure = why
        return view
    }

    /// - Parameter now: seconds since 1970.
    package func message(now: Int64) -> ClusterNode {
        var message = ClusterNode()
        message.id = id
        message.address = address
        message.labels = labels.dictionary
        message.status = status.rawValue
        message.reason = reason
        message.lastSeen.seconds = now - lastSeen.components.seconds
        message.conflict = conflict ?? ""
        message.gossipAddress = gossipAddress
        return message
    }
}
