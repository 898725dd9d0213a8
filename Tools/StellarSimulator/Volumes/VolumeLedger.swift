import StellarAgent
import StellarCore
import StellarPlanning
import StellarState

/// Records the writes that containers have acknowledged, so that the checks need not trust the daemons' own records.
struct VolumeLedger {
    /// One linear history of a volume. A branch starts when a volume is created, and when an operator chooses the data that it
    /// continues from. A node that is cut off may keep extending an old branch.
    struct Branch {
        var volume: VolumeID
        /// Whether an operator started it, with `create`, `promote`, `reset`, `undelete` or `rename`.
        var isChosen: Bool
        /// The number of acknowledged writes.
        var length = 0
        /// Whether an operator has deleted or replaced some of its data, or a disk with some of its data was lost.
        var isGivenUp = false
    }

    var branches: [Branch] = []
    /// The volumes that an operator has tried to delete or rename.
    var deleted: Set<VolumeID> = []
    /// The ids of the claims under which an empty volume was created.
    var created: Set<String> = []
    /// The volumes that had been written to when the cluster last converged.
    var knownEverywhere: Set<VolumeID> = []
    private(set) var hasLostDisks = false

    /// Starts a branch from data that an operator has chosen.
    mutating func fork(_ contents: inout VolumeContents?, as volume: VolumeID) {
        contents?.branch = branches.count
        branches.append(Branch(volume: volume, isChosen: true))
    }

    mutating func giveUp(_ contents: VolumeContents) {
        for branch in contents.writes.keys { branches[branch].isGivenUp = true }
    }

    mutating func diskBecameUnavailable(_ disk: SimulatedDisk) {
        hasLostDisks = true
        for contents in disk.contents.values { giveUp(contents) }
    }

    /// The branches of a volume that have acknowledged writes.
    func writtenBranches(of volume: VolumeID) -> [Int] {
        branches.indices.filter { branches[$0].volume == volume && branches[$0].length > 0 }
    }
}

/// The checks of the promise that a replica never starts on empty or older data, and that no data is lost.
extension ClusterSimulation {
    /// Appends a write. The directory must have all earlier writes of its branch, so this also detects a second writer.
    ///
    /// - Parameter contents: nil if the directory was deleted while the container had it mounted.
    func recordWrite(to contents: inout VolumeContents?, of volume: VolumeID, by container: String, on index: Int) {
        guard let branch = contents?.branch else {
            return ledger.add(.lostWrite, at: time, "\(container) on node \(index) writes to deleted data of \(volume)")
        }
        let length = volumeLedger.branches[branch].length
        if case let present = contents?.writes[branch] ?? 0, present != length {
            let detail = "\(container) on node \(index) has \(present) of the \(length) writes of \(volume)"
            ledger.add(.staleData, at: time, detail + ledger.history(of: volume.app))
        }
        volumeLedger.branches[branch].length = length + 1
        contents?.writes[branch] = length + 1
    }

    /// Starts the branch of an empty volume, and returns its number.
    ///
    /// Only an operator may do this to a volume that has data, unless the node cannot know of that data. In that case
    /// ``volumeDifferences()`` requires that an operator chooses between the two.
    func recordCreation(_ status: VolumeStatus, on life: SimulatedLife) -> Int {
        let volume = status.volume
        let isRepeated = !volumeLedger.created.insert(status.claim.id).inserted
        if !OperatorCommand.isRunning, !volumeLedger.writtenBranches(of: volume).isEmpty {
            if isRepeated || !volumeLedger.deleted.contains(volume) && !mayBeUnknown(volume) {
                let detail = "\(volume) was created empty on node \(life.index)"
                ledger.add(.staleData, at: time, detail + ledger.history(of: volume.app))
            }
        }
        volumeLedger.branches.append(VolumeLedger.Branch(volume: volume, isChosen: OperatorCommand.isRunning))
        return volumeLedger.branches.count - 1
    }

    /// Whether a fault or a concurrent command may have kept a node from knowing that the volume exists.
    ///
    /// That is impossible once the cluster has converged with the volume, unless disks were lost.
    private func mayBeUnknown(_ volume: VolumeID) -> Bool {
        !volumeLedger.knownEverywhere.contains(volume) || ledger.hasLostRecords
    }

    /// Checks the volumes of a cluster whose stores have converged.
    func volumeDifferences() -> [Violation] {
        guard let cache = up.first.flatMap({ lives[$0] })?.daemon?.reconciler.cache else { return [] }
        let catalog = cache.volumeCatalog()
        var found: [Violation] = []
        func add(_ rule: Violation.Rule, _ volume: VolumeID, _ detail: String) {
            found.append(
                Violation(rule: rule, time: time, detail: "\(volume) \(detail)\(ledger.history(of: volume.app))")
            )
        }
        for volume in catalog.volumes {
            let home = catalog.primary(of: volume)?.node.map(index(of:))
            for (index, host) in hosts.enumerated() where index != home {
                guard host.containers.values.contains(where: { $0.isRunning && $0.mounts[volume] != nil }) else {
                    continue
                }
                add(.staleData, volume, "is in use on node \(index), which does not have the primary")
            }
            guard let home, let primary = catalog.primary(of: volume), primary.hasData else { continue }
            guard let directory = hosts[home].disk.volumes[volume], directory.status.role == .primary,
                let contents = hosts[home].disk.contents[directory.inode]
            else {
                // An operator can delete the target's copy in the last moment of a move. The source must then keep every write.
                let isKept =
                    volumeLedger.deleted.contains(volume)
                    && hosts.compactMap { $0.disk.contents(of: volume) }.contains {
                        $0.writes[$0.branch] ?? 0 == volumeLedger.branches[$0.branch].length
                    }
                if !volumeLedger.hasLostDisks, !isKept { add(.lostWrite, volume, "is missing from node \(home)") }
                continue
            }
            let isExplained = volumeLedger.branches[contents.branch].isChosen || volumeLedger.deleted.contains(volume)
            for branch in volumeLedger.writtenBranches(of: volume) where branch == contents.branch || !isExplained {
                guard contents.writes[branch] != volumeLedger.branches[branch].length else { continue }
                // Nobody can know of a volume that only ever existed on a disk that is gone.
                if branch != contents.branch, volumeLedger.branches[branch].isGivenUp { continue }
                add(.lostWrite, volume, "on node \(home) lacks writes, and no operator chose that")
            }
        }
        for (index, host) in hosts.enumerated() where !host.frozen.isEmpty {
            found.append(
                Violation(rule: .stuck, time: time, detail: "node \(index): \(host.frozen.sorted()) are frozen")
            )
        }
        return found
    }

    /// Checks that each volume with a standby policy gets enough copies that have all writes made so far.
    func checkStandbyCopies() {
        guard let cache = lives[0]?.daemon?.reconciler.cache else { return }
        var due: [(volume: VolumeID, group: [VolumeID], contents: VolumeContents, copies: Int, home: Int)] = []
        for desired in cache.current.apps.values {
            for volume in Set(desired.volumeUsers.flatMap(\.volumes)).sorted() {
                guard let policy = desired.standby(of: volume), let node = desired.volumes.primary(of: volume)?.node,
                    let contents = hosts[index(of: node)].disk.contents(of: volume)
                else { continue }
                due.append((volume, desired.volumes(tiedTo: volume), contents, policy.copies, index(of: node)))
            }
        }
        _ = run(within: .seconds(90)) {
            due.removeAll { volume, group, contents, copies, home in
                let disks = hosts.indices.filter { $0 != home }.map { hosts[$0].disk }
                // Diverged data keeps a node from taking a copy, unless it is only a copy that a promotion passed over. The
                // node may notice only now that its data has diverged.
                let able = disks.count { disk in
                    !group.compactMap { disk.volumes[$0]?.status }.contains {
                        $0.role == .diverged && hosts[home].disk.volumes[$0.volume]?.status.claim.passedOver($0) != true
                    }
                }
                return disks.count { $0.contents(of: volume)?.contains(contents) == true } >= min(copies, able)
            }
            return due.isEmpty
        }
        for volume in due.map(\.volume) { ledger.add(.standby, at: time, "\(volume)\(ledger.history(of: volume.app))") }
    }
}
