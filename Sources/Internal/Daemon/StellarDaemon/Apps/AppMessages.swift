import FoundationEssentials
import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import SwiftProtobuf

// Conversions between the orchestrator's types and protobuf messages.

extension SlotProgress {
    /// Converts the progress update to a protobuf message.
    ///
    /// - Parameter own: This node's ID, used if the update does not name a node.
    func message(own: String) -> ApplicationProgress {
        var message = ApplicationProgress()
        message.replica = id.description
        message.node = node.isEmpty ? own : node
        message.state = state == .stopped ? restingState.nonEmpty ?? RestingState.completed.rawValue : state.rawValue
        message.message = self.message
        message.log = log
        message.version = version?.rawValue ?? ""
        if let pull {
            message.layer = pull.layer
            message.layerStatus = pull.status.rawValue
            message.offset = pull.offset
            message.total = pull.total
            message.image = pull.image
        }
        return message
    }

    /// Returns nil if the message has no valid replica ID, or has a state that this version does not know.
    init?(_ message: ApplicationProgress) {
        let state = ReplicaState(apiWord: message.state).flatMap { SlotState(rawValue: $0.rawValue) }
        guard let id = ContainerID(message.replica), let state else { return nil }
        self.init(id: id, node: message.node, state: state, message: message.message, log: message.log)
        if state == .stopped { restingState = message.state }
        guard !message.layerStatus.isEmpty else { return }
        pull = PullStep(
            layer: message.layer,
            status: Reported(rawValue: message.layerStatus),
            offset: message.offset,
            total: message.total,
            image: message.image
        )
    }
}

extension ApplicationLive {
    init(_ report: LiveReport) {
        self.init()
        services = report.services
        urls = report.urls.map { url in
            .with { ($0.service, $0.url, $0.status) = (url.service, url.url, UInt32(clamping: url.status)) }
        }
        remainingWatchMilliseconds = UInt32(clamping: Int(report.remainingWatch / .milliseconds(1)))
    }
}

extension PeerAppRecord {
    init(_ entry: StoreEntry) {
        self.init()
        (bucket, key) = (entry.key.bucket, entry.key.key)
        if let bytes = entry.value { value = Data(bytes) }
        (stamp, origin) = (entry.stamp.rawValue, entry.origin)
    }

    var entry: StoreEntry {
        StoreEntry(
            StoreKey(bucket, key),
            hasValue ? Array(value) : nil,
            stamp: StoreStamp(rawValue: stamp),
            origin: origin
        )
    }
}

extension AppRecords {
    /// Returns nil unless the first message is an app's revision.
    init?(_ messages: [PeerAppRecord]) {
        guard let revision = messages.first else { return nil }
        self.init(revision: revision.entry, others: messages.dropFirst().map(\.entry))
    }

    var messages: [PeerAppRecord] { entries.map { PeerAppRecord($0) } }
}

extension AppVersion.Write {
    init(_ message: PeerAppWrite) { self.init(stamp: StoreStamp(rawValue: message.stamp), origin: message.origin) }

    var message: PeerAppWrite {
        .with {
            $0.stamp = stamp.rawValue
            $0.origin = origin
        }
    }
}

extension AppVersion {
    init(_ message: PeerAppVersion) {
        self.init(
            command: Write(message.command),
            status: message.hasStatus ? Write(message.status) : nil,
            placements: message.placements
        )
    }

    var message: PeerAppVersion {
        .with {
            $0.command = command.message
            if let status { $0.status = status.message }
            $0.placements = placements
        }
    }
}

extension AppOutcome {
    var message: PeerAppOutcome {
        var message = PeerAppOutcome()
        message.failures = failures.map { failure in
            var item = PeerAppFailure()
            item.slot = failure.id.description
            item.code = Int32(clamping: failure.code.rawValue)
            item.reason = failure.reason
            item.log = failure.log
            item.hasRun_p = failure.hasRun
            return item
        }
        if let superseded { message.superseded = superseded.message }
        message.statuses = statuses.map { PeerAppRecord($0) }
        message.imageVolumes = imageVolumes.mapValues { paths in .with { $0.paths = paths } }
        message.imagePlatforms = imagePlatforms.mapValues { platforms in .with { $0.platforms = platforms } }
        return message
    }

    init(_ message: PeerAppOutcome) {
        let failures = message.failures.compactMap { item in
            ContainerID(item.slot).map { id in
                SlotFailure(
                    id: id,
                    code: StellarError.Code(rawValue: Int(item.code)) ?? .unknown,
                    reason: item.reason,
                    log: item.log,
                    hasRun: item.hasRun_p
                )
            }
        }
        self.init(failures: failures, statuses: message.statuses.map(\.entry))
        if message.hasSuperseded { superseded = AppVersion.Write(message.superseded) }
        imageVolumes = message.imageVolumes.mapValues { Array($0.paths.prefix(Volume.maximumPerImage)) }
        imagePlatforms = message.imagePlatforms.mapValues { Array($0.platforms.prefix(Self.maximumPlatforms)) }
    }
}
