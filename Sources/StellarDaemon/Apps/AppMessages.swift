import FoundationEssentials
import StellarAPI
import StellarCore
import StellarState
import StellarStore

// Between what the apps' parts say and what goes over the wire.

extension SlotProgress {
    /// - Parameter own: This node, where the line names no other.
    func message(own: String) -> ApplicationCreateProgress {
        var message = ApplicationCreateProgress()
        message.slot = id.description
        message.node = node.isEmpty ? own : node
        message.state = state.rawValue
        message.message = self.message
        message.log = log
        if let pull {
            message.layer = pull.layer
            message.layerStatus = pull.status.rawValue
            message.offset = pull.offset
            message.total = pull.total
            message.image = pull.image
        }
        return message
    }

    /// nil for what is no slot's, or of a later version.
    init?(_ message: ApplicationCreateProgress) {
        guard let id = ContainerID(message.slot), let state = SlotState(rawValue: message.state) else { return nil }
        self.init(id: id, node: message.node, state: state, message: message.message, log: message.log)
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

extension AppRecord {
    init(_ command: PeerAppRecord, turn: PeerAppRecord?) {
        self.init(command: command.entry, turn: turn?.entry)
    }
}

extension AppVersion {
    /// nil without a stamp.
    init?(_ stamp: UInt64, _ origin: String, turn: UInt64, _ turnOrigin: String) {
        guard stamp > 0 else { return nil }
        self.init(stamp: StoreStamp(rawValue: stamp), origin: origin)
        if turn > 0 { self.turn = Write(stamp: StoreStamp(rawValue: turn), origin: turnOrigin) }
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
        if let superseded {
            (message.superseded.stamp, message.superseded.origin) = (superseded.stamp.rawValue, superseded.origin)
            if let turn = superseded.turn {
                (message.supersededTurn.stamp, message.supersededTurn.origin) = (turn.stamp.rawValue, turn.origin)
            }
        }
        message.facts = facts.map { PeerAppRecord($0) }
        message.imagesWithVolumes = imagesWithVolumes.sorted()
        return message
    }

    init(_ message: PeerAppOutcome) {
        failures = message.failures.compactMap { item in
            ContainerID(item.slot).map { id in
                SlotFailure(
                    id: id,
                    code: ErrorCode(rawValue: Int(item.code)) ?? .unknown,
                    reason: item.reason,
                    log: item.log,
                    hasRun: item.hasRun_p
                )
            }
        }
        let (command, turn) = (message.superseded, message.supersededTurn)
        superseded = AppVersion(command.stamp, command.origin, turn: turn.stamp, turn.origin)
        facts = message.facts.map(\.entry)
        imagesWithVolumes = Set(message.imagesWithVolumes)
    }
}

extension ApplicationCreateRequest {
    /// The services for which the request names no number of replicas.
    var servicesWithoutReplicas: Set<String> {
        Set(services.filter { !$0.hasReplicas && $0.placementPreference.replicas == 0 }.map(\.name))
    }
}
