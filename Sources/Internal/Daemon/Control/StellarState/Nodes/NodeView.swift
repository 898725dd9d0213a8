package import StellarAPI
package import StellarCore
import StellarPlanning
import SwiftProtobuf

/// This node's view of a cluster member: its gossip state, and whether a call to it failed.
package struct NodeView: Sendable, Hashable {
    package enum Status: String, Sendable, Hashable, CaseIterable {
        case alive, suspect, dead, left
        /// The node is alive in gossip but does not respond to API calls.
        case unreachable
        /// The node is not in the gossip member list.
        case unknown

        /// Explains this status to the user.
        fileprivate var reason: String {
            switch self {
            case .alive, .unreachable: ""
            case .suspect: "it did not respond to a ping"
            case .dead: "it does not respond to pings"
            case .left: "it left the cluster"
            case .unknown: "it is not in the member list"
            }
        }
    }

    /// How long a node that left still counts as present.
    package static let leaveGrace = ReschedulePlanner.leaveGrace

    /// How long a node counts as having just joined. The stores normally sync within two seconds, and retry after fifteen.
    package static let syncTime = Duration.seconds(30)

    package var id: String
    /// The API address as `host:port`; empty if the node announces none.
    package var address = ""
    package var labels = Labels()
    package var status = Status.unknown
    /// The error of a failed call to the node.
    private var failure: String?
    /// How long ago the node was last known to be alive.
    package var lastSeen = Duration.zero
    /// False if ``lastSeen`` is unknown.
    private var wasSeen = true
    /// The gossip address of another live node that uses the same name.
    package var conflict: String?
    /// The node's gossip address, as `host:port`.
    package var gossipAddress = ""
    package var isSelf = false
    /// Whether the node announces that it cannot run containers because it cannot write to its disk.
    /// Always false for this node, which still attempts the commands that it receives.
    package var isUnfit = false
    /// Like ``isUnfit``, but also set for this node, so that all nodes agree on the leaders.
    package private(set) var announcesUnfit = false
    package var statusFault: StatusFault?
    /// See ``NodeAnnouncement/isDiskFull``.
    package var isDiskFull = false
    /// See ``FeatureLevel``; nil if the node has neither announced nor stored one.
    var featureLevel: UInt32?
    package var distance = NodeDistance()
    /// Whether the node joined or came back so recently that it may have records that the others lack.
    package var hasJustJoined = false

    /// Explains to the user why the node is down or why a call to it failed; empty if the node is healthy.
    package var reason: String {
        failure ?? (isUnfit && status == .alive ? "it cannot write to its disk" : status.reason)
    }

    /// Whether the node is a peer (not this node) that has an API address and is alive or suspect in gossip.
    package var isReachable: Bool { !isSelf && !address.isEmpty && (status == .alive || status == .suspect) }

    /// Whether commands can be sent to the node: it is either this node or a reachable peer.
    package var isAvailable: Bool { isSelf || isReachable }

    /// Whether the operator has labeled the node as paying for its traffic, so that background checks must be rare.
    package var isMetered: Bool { labels["stellar.metered"] == "true" }

    /// Whether the node is this one, or a peer that is not even suspect.
    package var isAlive: Bool { isSelf || status == .alive }

    /// Whether new replicas may be placed on the node. Suspect nodes are excluded, because they are likely to be
    /// declared dead soon.
    package var takesContainers: Bool { isSelf || (isReachable && status == .alive && !isUnfit) }

    /// Whether the node is still a cluster member. This is false only for a peer that has announced leaving.
    package var belongs: Bool { status != .left || isSelf }

    /// All nodes: this one first, then the others by name.
    ///
    /// - Parameter own: This node, including labels that did not fit into its gossip metadata.
    package static func all(_ members: [ClusterMember], own: Node) -> [NodeView] {
        let views = members.sorted { $0.name < $1.name }.map { NodeView($0, own: own) }
        let mine = views.filter(\.isSelf)
        return (mine.isEmpty ? [itself(own)] : mine) + views.filter { !$0.isSelf }
    }

    /// The view of the local node `own`, which is always alive regardless of its state in gossip.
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
        let gossiped = member.isSelf ? NodeAnnouncement(metadata: member.metadata) : announced
        announcesUnfit = gossiped.isUnfit
        statusFault = gossiped.statusFault
        isDiskFull = gossiped.isDiskFull
        featureLevel = announced.address.isEmpty ? nil : announced.featureLevel
        distance = member.distance
        hasJustJoined = member.state == .alive && member.stateAge < Self.syncTime
        switch member.state {
        case .alive: status = .alive
        case .suspect: status = .suspect
        case .dead: status = .dead
        case .left: status = .left
        }
    }

    private init(unknown id: String) { self.id = id }

    /// A node that is named in a record or command but is not in the gossip member list.
    package static func unknown(_ id: String) -> NodeView { NodeView(unknown: id) }

    /// A copy marked as dead, for a member that gossip has not seen since this daemon started.
    package var presumedDead: NodeView {
        var view = without("it has not been seen since the answering node started")
        view.status = .dead
        view.wasSeen = false
        return view
    }

    /// Describes the node's state to the user, such as `ctr-02 is down (it does not respond to pings), last seen 3
    /// minutes ago`.
    package var standing: String {
        let ago = lastSeen < .seconds(1) ? "just now" : "\(RelativeTime.format(lastSeen)) ago"
        let detail = reason.isEmpty ? "" : " (\(reason))"
        switch status {
        case .dead: return "\(id) is down\(detail)" + (wasSeen ? ", last seen \(ago)" : "")
        case .left: return "\(id) has shut down or left the cluster, last seen \(ago)"
        case .alive, .suspect, .unreachable, .unknown: return "\(id) is \(status.rawValue)\(detail)"
        }
    }

    /// The entry that tells a client that this node's part of a result is missing.
    package var missing: ClusterMissingNode { ClusterMissingNode(id, reason: reason.nonEmpty ?? standing) }

    /// Why the last reported states of the node's replicas must be shown as unknown; nil if they are up to date.
    package var whyStateIsUnknown: String? { isAvailable ? statusFault.map { "\(id) \($0.explanation)" } : standing }

    /// The status message for a replica on this node while the node is down.
    package var waitingMessage: String { "waiting for its node: \(standing)" }

    /// A copy marked as alive, for a node that has just responded to a call.
    package var responding: NodeView {
        var view = self
        view.status = .alive
        return view
    }

    /// A copy marked as unreachable, for a node that did not respond to a call.
    package func unanswered(_ why: String) -> NodeView {
        var view = without(why)
        if status == .alive { view.status = .unreachable }
        return view
    }

    /// A copy of this view with `why` as the error of a failed call to the node. The node's status is unchanged.
    package func without(_ why: String) -> NodeView {
        var view = self
        view.failure = why
        return view
    }

    /// Converts this view to its API message. `now` is the current time in seconds since 1970, used to compute `lastSeen`.
    package func message(now: Int64) -> ClusterNode {
        var message = ClusterNode()
        message.id = id
        message.address = address
        message.labels = labels.dictionary
        message.status = status.rawValue
        message.reason = reason
        if wasSeen { message.lastSeen.seconds = now - lastSeen.components.seconds }
        message.conflict = conflict ?? ""
        message.gossipAddress = gossipAddress
        return message
    }
}

extension NodeView {
    /// Whether the node belongs to a site, and `site` is another one or nil.
    package func isAtSite(otherThan site: String?) -> Bool { labels[Site.nodeLabel] ?? site != site }
}

extension [NodeView] {
    /// The ids of the nodes that commands can be sent to; see ``NodeView/isAvailable``.
    package var availableIDs: Set<String> { Set(filter(\.isAvailable).map(\.id)) }

    /// Leaves out the peers at other sites, on which a site must not depend. With nil, it returns all nodes.
    package func withoutSites(otherThan site: String?) -> [NodeView] {
        filter { site == nil || $0.isSelf || !$0.isAtSite(otherThan: site) }
    }

    /// Whether at most half of these nodes are alive.
    package var isMinority: Bool { count(where: \.isAlive) * 2 <= count }

    /// The entries for those of the named nodes that are unavailable.
    package func missing(among names: Set<String>) -> [ClusterMissingNode] {
        filter { !$0.isAvailable && names.contains($0.id) }.map(\.missing)
    }

    /// The candidates to lead or store `key`, in their rendezvous order. Nodes that cannot write to their disks are
    /// candidates only if no other node is available. Metered nodes come last, because an image copy can use up their plan.
    package func ranked(for key: String) -> [NodeView] {
        let fit = filter { $0.isAvailable && !$0.announcesUnfit }
        let candidates: [NodeView] = fit.isEmpty ? filter(\.isAvailable) : fit
        let ranked = candidates.ranked(for: key, by: \.id)
        return ranked.filter { !$0.isMetered } + ranked.filter(\.isMetered)
    }
}
