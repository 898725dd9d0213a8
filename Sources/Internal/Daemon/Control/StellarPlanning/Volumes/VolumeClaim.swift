package import StellarCore

/// A record that says which node has the primary of a volume: the only copy that replicas may use.
///
/// Claims are never changed or deleted. A later claim supersedes an earlier one (see ``VolumeCatalog``), so the order in which
/// nodes receive them does not matter.
package struct VolumeClaim: StoredValue {
    package var volume: VolumeID
    /// Identifies one history of the data. A volume gets a new id when it is created, promoted or reset. Data with another
    /// id may contain writes that the primary lacks.
    package var id: String
    /// Counts the times that an operator replaced or deleted the primary. A higher epoch supersedes all lower ones.
    package var epoch: UInt32
    /// 0 until the node has created the volume. After that, the generation increases with each move and each restore.
    package var generation: UInt32
    /// The node that has the volume's primary; nil if the volume was deleted.
    package var node: String?
    /// For generation 0: the disk that may create the volume. A node that was reinstalled has another disk id, so it cannot
    /// create the volume a second time. nil if the node had not published its disk id yet.
    package var disk: String?
    /// After a move, identifies the copy on ``node`` that has the complete data; see ``VolumeStatus/snapshot``.
    package var snapshot: String?
    /// The volume's new name, if this claim records a rename. The volume then counts as deleted under its old name.
    package var renamedTo: VolumeID?
    /// After a promotion: the earlier histories that the data continues, oldest first.
    package var ancestors: [Ancestor]?

    /// The point in a history at which its data was promoted.
    package struct Ancestor: Sendable, Hashable, Codable {
        var id: String
        /// See ``VolumeStatus/sequence``.
        var sequence: UInt64
    }

    /// A copy that has missed more promotions than this counts as diverged.
    private static let maximumAncestors = 4

    package init(volume: VolumeID, id: String, epoch: UInt32, generation: UInt32, node: String?) {
        self.volume = volume
        self.id = id
        self.epoch = epoch
        self.generation = generation
        self.node = node
    }

    /// Whether the volume has been created, and may therefore contain data.
    package var hasData: Bool { node != nil && generation > 0 }

    /// The claim that succeeds this one after a move to `node` or a restore: the same id and epoch, and the next generation.
    package func next(on node: String, snapshot: String? = nil) -> VolumeClaim {
        var next = VolumeClaim(volume: volume, id: id, epoch: epoch, generation: generation &+ 1, node: node)
        next.snapshot = snapshot
        next.ancestors = ancestors
        return next
    }

    /// This claim, for a primary that is made by promoting `data`.
    package func continuing(_ data: VolumeStatus) -> VolumeClaim {
        var claim = self
        let all = (data.claim.ancestors ?? []) + [Ancestor(id: data.claim.id, sequence: data.sequence)]
        claim.ancestors = Array(all.suffix(Self.maximumAncestors))
        return claim
    }

    /// Whether `data` is a copy from before a promotion, and the promoted data had all of its writes.
    package func descends(from data: VolumeStatus) -> Bool {
        data.role == .copy && (ancestors ?? []).contains { $0.id == data.claim.id && $0.sequence >= data.sequence }
    }

    /// Whether `data` is a former copy that an operator passed over by promoting older data. It may go to the trash to make
    /// way for a new copy. That never applies to a former primary.
    package func passedOver(_ data: VolumeStatus) -> Bool {
        data.role == .diverged && data.snapshot != nil && (ancestors ?? []).contains { $0.id == data.claim.id }
    }

    /// Whether the volume has kept the data of an earlier claim, or has got it back after a restore on another node.
    ///
    /// That restore names the earlier claim as its ancestor too, but has the very next epoch.
    package func hasDataOf(_ earlier: VolumeClaim) -> Bool {
        id == earlier.id || ancestors?.last?.id == earlier.id && epoch > earlier.epoch &+ 1
    }

    package func supersedes(_ other: VolumeClaim) -> Bool {
        epoch > other.epoch || epoch == other.epoch && id == other.id && generation > other.generation
    }

    /// Identifies the claim among those of its volume. It contains a hash, so that two claims never overwrite each other.
    package var keySuffix: String {
        "\(epoch)-\(generation)-\(fingerprint(of: String(decoding: encoded, as: UTF8.self)))"
    }
}

/// The current claims of each volume, meaning those that no other claim supersedes.
///
/// A volume normally has one current claim. It has several if it was created or promoted on both sides of a network
/// partition. If more than one of those claims has data, the volume has no primary until an operator chooses one.
package struct VolumeCatalog: Sendable, Hashable {
    private var current: [VolumeID: [VolumeClaim]] = [:]

    package init(_ claims: some Sequence<VolumeClaim> = []) { add(claims) }

    package mutating func add(_ claims: some Sequence<VolumeClaim>) {
        for claim in claims where isNew(claim) {
            let kept = self.claims(of: claim.volume).filter { !claim.supersedes($0) }
            current[claim.volume] = kept.isEmpty ? [claim] : (kept + [claim]).sorted { $0.keySuffix < $1.keySuffix }
        }
    }

    /// Whether adding the claim would change the catalog.
    package func isNew(_ claim: VolumeClaim) -> Bool {
        !claims(of: claim.volume).contains { $0 == claim || $0.supersedes(claim) }
    }

    /// All volumes, including deleted ones, sorted.
    package var volumes: [VolumeID] { current.keys.sorted() }
    package var claims: [VolumeClaim] { volumes.flatMap(claims(of:)) }
    package func claims(of volume: VolumeID) -> [VolumeClaim] { current[volume] ?? [] }
    package func epoch(of volume: VolumeID) -> UInt32 { claims(of: volume).first?.epoch ?? 0 }

    /// Whether the volume has a claim and was not deleted.
    package func exists(_ volume: VolumeID) -> Bool { claims(of: volume).contains { $0.node != nil } }

    /// The claim of the volume's primary; nil if the volume does not exist, or if several nodes claim it.
    package func primary(of volume: VolumeID) -> VolumeClaim? {
        let created = claims(of: volume).filter(\.hasData)
        guard !created.isEmpty else { return claims(of: volume).first { $0.node != nil } }
        return created.count == 1 ? created[0] : nil
    }

    /// Whether the primary was replaced or deleted since `data` was written, and may lack some of its writes.
    package func hasDiverged(_ data: VolumeStatus) -> Bool {
        data.claim.epoch < epoch(of: data.volume) && primary(of: data.volume)?.descends(from: data) != true
    }

    /// The node of each volume that has a primary.
    package var homes: [VolumeID: String] {
        current.keys.reduce(into: [:]) { $0[$1] = primary(of: $1)?.node }
    }
}

extension VolumeCatalog: Codable {
    package init(from decoder: any Decoder) throws { self.init(try [VolumeClaim](from: decoder)) }
    package func encode(to encoder: any Encoder) throws { try claims.encode(to: encoder) }
}
