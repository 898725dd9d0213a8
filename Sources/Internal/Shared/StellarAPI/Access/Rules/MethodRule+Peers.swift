import StellarRPC
import SwiftProtobuf

private typealias PeerApps = StellarMethods.PeerApps
private typealias PeerBackups = StellarMethods.PeerBackups
private typealias PeerImages = StellarMethods.PeerImages
private typealias PeerNode = StellarMethods.PeerNode
private typealias PeerStore = StellarMethods.PeerStore
private typealias PeerVolumes = StellarMethods.PeerVolumes

extension MethodRule {
    /// The calls between daemons.
    static let peerRules: [MethodRule] = [
        MethodRule(PeerApps.newest, .role(.node), .reads),
        MethodRule(PeerApps.resolve, .role(.node), .reads),
        MethodRule(PeerApps.store, .role(.node), .changesWithoutEvent),
        MethodRule(PeerApps.prepare, .role(.node), .changesWithoutEvent),
        MethodRule(PeerApps.apply, .role(.node), .changesWithoutEvent),
        MethodRule(PeerApps.restart, .role(.node), .changesWithoutEvent),
        MethodRule(PeerApps.confirmRoutes, .role(.node), .reads),

        MethodRule(PeerBackups.perform, .role(.node), .changesWithoutEvent),

        MethodRule(PeerImages.find, .role(.node), .reads),
        MethodRule(PeerImages.read, .role(.node), .reads, flags: [.bulk]),
        MethodRule(PeerImages.rsync, .role(.node), .reads, flags: [.bulk]),
        MethodRule(PeerImages.claim, .role(.node), .changesWithoutEvent),
        MethodRule(PeerImages.keep, .role(.node), .changesWithoutEvent),
        MethodRule(PeerImages.remove, .role(.node), .changesWithoutEvent),

        MethodRule(PeerNode.health, .role(.node), .reads),
        MethodRule(PeerNode.images, .role(.node), .reads),
        MethodRule(PeerNode.keys, .role(.node), .reads),
        MethodRule(PeerNode.roundTrips, .role(.node), .reads),
        MethodRule(PeerNode.storeStatus, .role(.node), .reads),
        MethodRule(PeerNode.quarantine, .role(.node), .reads),
        MethodRule(PeerNode.takenPorts, .role(.node), .reads),
        MethodRule(PeerNode.findHostPaths, .role(.node), .reads),
        MethodRule(PeerNode.memory, .role(.node), .reads),
        MethodRule(PeerNode.waitingHosts, .role(.node), .reads),
        MethodRule(PeerNode.gossipKeys, .role(.node), .reads),
        MethodRule(PeerNode.checkAddress, .role(.node), .reads),
        MethodRule(PeerNode.usage, .role(.node), .reads),
        MethodRule(PeerNode.history, .role(.node), .reads),
        MethodRule(PeerNode.volumeSizes, .role(.node), .reads),
        MethodRule(PeerNode.leave, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.forget, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.changeKeys, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.changeQuarantine, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.drain, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.lease, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.exchangeTunnels, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.changeAuthority, .role(.node), .changesWithoutEvent),
        MethodRule(PeerNode.admit, .role(.node), .changesWithoutEvent, subject: .of(\AccessAdmitRequest.name)),

        MethodRule(PeerStore.seen, .role(.node), .reads),
        MethodRule(PeerStore.exchange, .role(.node), .changesWithoutEvent, flags: [.bulk, .oftenIdle]),

        MethodRule(PeerVolumes.snapshot, .role(.node), .reads),
        MethodRule(PeerVolumes.perform, .role(.node), .changesWithoutEvent),
        MethodRule(PeerVolumes.receive, .role(.node), .changesWithoutEvent, flags: [.bulk]),
    ]
}
