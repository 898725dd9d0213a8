import StellarAPI
import StellarPeers
import StellarRPC
import StellarState
import StellarStore
import SwiftProtobuf

extension ClusterNodeOutcome {
    init(_ outcome: NodeOutcome) {
        self.init()
        node = outcome.node
        error =
            switch outcome.state {
            case .done: ""
            case .failed(let reason): reason
            case .dead: "skipped because the node is down"
            case .withoutAPI: "skipped because the node advertises no API address"
            case .lost: "the node is no longer reachable"
            }
    }
}

extension ClusterRoundTripRow {
    /// Creates a node's row; nil if the node could not be called.
    init?(_ share: NodeResult<[String: Duration]>) {
        guard let result = share.result else { return nil }
        self.init()
        node = share.node.id
        switch result {
        case .success(let measured): roundTrips = ClusterRoundTrip.all(measured)
        case .failure(let failure): error = failure.message
        }
    }
}

extension ClusterRoundTrip {
    /// - Parameter measured: Round-trip times, keyed by the name of the other node.
    static func all(_ measured: [String: Duration]) -> [ClusterRoundTrip] {
        measured.sorted { $0.key < $1.key }.map { name, span in
            var message = ClusterRoundTrip()
            message.node = name
            message.roundTrip = .init(clamping: span)
            return message
        }
    }
}

extension JoinAddress {
    /// - Parameter now: The current time in seconds since 1970.
    func message(nodes: [NodeView], now: Int64) -> ClusterPeer {
        var message = ClusterPeer()
        message.address = address
        message.declared = isDeclared
        message.node = node ?? ""
        let status = nodes.first { $0.id == node }?.status ?? (isReached ? .alive : .unreachable)
        message.status = status.rawValue
        message.failures = UInt32(clamping: failures)
        message.lastError = lastError ?? ""
        if let lastSuccess { message.lastSuccess.seconds = now - lastSuccess.components.seconds }
        if let lastTry { message.lastTry.seconds = now - lastTry.components.seconds }
        if let nextTry { message.nextTry.seconds = now + nextTry.components.seconds }
        return message
    }
}
