import Glibc
import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem
import Synchronization

/// The statuses, the trash and the atomic changes of the volumes in a ``VolumeFolders``. All methods block, and must not run
/// concurrently. Every call reads the disk, because it may be unmounted at any time.
///
/// Data and status change together because they share a directory, which is renamed as a whole. A directory gets its
/// `trash.json` before it is displaced, so ``rescueDisplaced()`` can take it to the trash after a crash.
struct VolumeDisk: Sendable {
    /// Enough for many status files and directories.
    private static let reserveSize = 1 << 20

    private static let maximumFileSize: Int = 4 << 20
    /// The latest content of each file that was read, with its value. Each change reads all of an app's files, and decoding
    /// them takes far longer than that.
    private static let decoded: Mutex<[String: (bytes: [UInt8], value: any StoredValue)]> = Mutex([:])
    private static let maximumDecoded: Int = 4096

    let folders: VolumeFolders

    private var directory: String { folders.directory }
    private var trash: String { folders.trash }
    /// Deleting this file makes room for a small change on a full disk.
    private var reserve: DiskReserve { DiskReserve(in: directory, size: Self.reserveSize) }

    private func marker(of claim: String) -> String { "\(directory)/.history/\(fingerprint(of: claim))" }

    // MARK: Reading

    func diskID() throws -> String {
        let path = "\(directory)/.disk"
        if let id = ProcFile.read(path), !id.isEmpty { return id }
        guard access(path, F_OK) != 0 else { throw StellarError(.failedPrecondition, "cannot read \(path)") }
        let id = String(UInt64.random(in: 1 << 63 ... .max), radix: 16)
        try folders.create()
        try write(Array(id.utf8), to: path)
        return id
    }

    func hasEverHad(_ claim: String) -> Bool { access(marker(of: claim), F_OK) == 0 }

    func volumes(of app: String?) throws -> [VolumeStatus] {
        try Disk.names(in: directory).compactMap { VolumeID($0) }.filter { app == nil || $0.app == app }
            .sorted().compactMap { id in
                guard let status = status(of: id) else { return nil }
                if status.volume != id {
                    // A rename was interrupted after its first step.
                    guard status.handover.contains(where: { $0.volume == id && $0.renamedTo == status.volume }),
                        (try? place(folders.home(id), as: status.volume)) != nil
                    else { return nil }
                }
                try? remember(status)
                return status
            }
    }

    /// nil if the volume has no data.
    private func status(of id: VolumeID) -> VolumeStatus? {
        status(in: folders.home(id)) ?? (VolumeFolders.isDirectory(folders.data(id)) ? .init(unidentified: id) : nil)
    }

    /// nil if the directory has no readable status, or no data.
    func status(in home: String) -> VolumeStatus? {
        VolumeFolders.isDirectory("\(home)/data") ? read("\(home)/volume.json") : nil
    }

    func trashed() throws -> [TrashedVolume] {
        try rescueDisplaced()
        return try Disk.names(in: trash).compactMap { name in
            let path = "\(trash)/\(name)"
            guard let item: TrashedVolume = read("\(path)/trash.json"), VolumeFolders.isDirectory("\(path)/data")
            else { return nil }
            // Another id means that this data was displaced by the item that had this name.
            return item.id == name || rename(path, "\(trash)/\(item.id)") == 0 ? item : nil
        }
    }

    /// A sentence to append to an error about disk space; empty if the trash is empty. Safe to call at any time.
    var trashAdvice: String {
        let items: [TrashedVolume] = ((try? Disk.names(in: trash)) ?? []).compactMap {
            read("\(trash)/\($0)/trash.json")
        }
        let volumes = Set(items.map(\.status.volume))
        guard let first = volumes.first else { return "" }
        return
            ". The node's trash has data (see: \(Remedy("volumes", "list", "--trash", "--all-apps"))). To delete it permanently: "
            + "\(Remedy("volumes", "delete", volumes.count == 1 ? first.description : "VOLUME", "--purge", "--trash-only"))"
    }

    func isLowOnSpace() -> Bool {
        // Staged data is about to be deleted if the disk is this full, and the trash must not make room for it. The second
        // measurement covers data that was deleted during the search.
        folders.room?.isLow == true && !hasStagedData && folders.room?.isLow == true
    }

    private var hasStagedData: Bool {
        ((try? Disk.names(in: folders.staging)) ?? []).contains {
            !$0.hasPrefix(VolumeFolders.scratchPrefix)
                && (try? Disk.names(in: "\(folders.staging)/\($0)"))?.isEmpty == false
        }
    }

    // MARK: Changes

    func write(_ status: VolumeStatus) throws {
        try requireExisting(status.volume)
        try usingReserve { try write(status.encoded, to: "\(folders.home(status.volume))/volume.json") }
    }

    /// See ``VolumeBackend/install(_:as:displaced:)``. Staged data must have been flushed.
    ///
    /// - Returns: directories for the caller to delete.
    func install(_ source: VolumeSource, as status: VolumeStatus, displaced: DisplacedData) throws -> [String] {
        let id = status.volume
        if displaced == .none { try requireAbsent(id) } else { try requireExisting(id) }
        try folders.create(".trash")
        var token: String?
        let new: String
        switch source {
        case .empty:
            let local = VolumeFolders.localToken()
            try folders.stageBlank(id, token: local)
            token = local
            new = folders.staged(id, token: local)
        case .staged(let staged):
            token = staged
            new = folders.staged(id, token: staged)
        case .trash(let item): new = "\(trash)/\(item)"
        case .volume(let old): new = folders.home(old)
        }
        guard VolumeFolders.isDirectory("\(new)/data") else {
            throw StellarError(.aborted, "the transfer to volume \(id) was interrupted; try again")
        }
        try write(status.encoded, to: "\(new)/volume.json")

        var garbage: [String] = []
        switch displaced {
        case .none: try place(new, as: id)
        case .delete:
            unlink("\(folders.home(id))/trash.json")
            try exchange(new, with: id)
            garbage = (try? [setAside(new)]) ?? []
        case .trash(let item):
            try write(item.encoded, to: "\(folders.home(id))/trash.json")
            try exchange(new, with: id)
            rename(new, "\(trash)/\(item.id)")
            garbage = setAsideTransfers(of: id)
        }
        unlink("\(folders.home(id))/trash.json")
        if let token { rmdir("\(folders.staging)/\(token)") }
        try? remember(status)
        reserve.fill()
        return garbage
    }

    /// - Returns: directories for the caller to delete.
    func moveToTrash(_ item: TrashedVolume) throws -> [String] {
        let id = item.status.volume
        try requireExisting(id)
        try usingReserve {
            try folders.create(".trash")
            try write(item.encoded, to: "\(folders.home(id))/trash.json")
            try move(folders.home(id), to: "\(trash)/\(item.id)")
        }
        try synchronize(trash)
        try synchronize(directory)
        return setAsideTransfers(of: id)
    }

    /// Takes an item out of the trash, and returns the directory for the caller to delete.
    func purge(_ item: String) throws -> [String] {
        let path = "\(trash)/\(item)"
        guard VolumeFolders.isDirectory(path) else { return [] }
        return [try usingReserve { try setAside(path) }]
    }

    /// Returns the staging directory with this token, or all of them, for the caller to delete.
    func abandonStaging(token: String?) throws -> [String] {
        try rescueDisplaced()
        return try Disk.names(in: folders.staging).filter { token == nil || $0 == token }
            .map { "\(folders.staging)/\($0)" } + folders.abandonedTransfers(token: token)
    }

    // MARK: Steps

    private static let garbagePrefix = "deleted-"

    /// Moves data to the trash that a crash left in the staging area, just after it was displaced.
    private func rescueDisplaced() throws {
        for token in try Disk.names(in: folders.staging) where !token.hasPrefix(Self.garbagePrefix) {
            for name in (try? Disk.names(in: "\(folders.staging)/\(token)")) ?? [] {
                let path = "\(folders.staging)/\(token)/\(name)"
                guard access("\(path)/trash.json", F_OK) == 0 else { continue }
                guard let item: TrashedVolume = read("\(path)/trash.json") else {
                    throw StellarError(.failedPrecondition, "cannot read \(path)/trash.json")
                }
                try move(path, to: "\(trash)/\(item.id)")
            }
        }
    }

    /// Renames a directory so that the next start deletes it, in case the caller does not finish doing so.
    private func setAside(_ path: String) throws -> String {
        try folders.create(".staging")
        let garbage = "\(folders.staging)/\(Self.garbagePrefix)\(UInt64.random(in: 0 ... .max))"
        try move(path, to: garbage)
        return garbage
    }

    /// Abandons the incoming copies of a volume whose data went to the trash, because they share files with that data.
    private func setAsideTransfers(of id: VolumeID) -> [String] {
        guard (try? rescueDisplaced()) != nil, let tokens = try? Disk.names(in: folders.staging) else {
            return []
        }
        return tokens.filter(VolumeTransfer.isToken).compactMap { try? setAside(folders.staged(id, token: $0)) }
    }

    private func requireExisting(_ id: VolumeID) throws {
        guard status(of: id)?.volume != id else { return }
        throw StellarError(
            .failedPrecondition,
            "volume \(id) is no longer in \(directory); check that its disk is mounted"
        )
    }

    private func requireAbsent(_ id: VolumeID) throws {
        let home = folders.home(id)
        guard access(home, F_OK) == 0 else { return }
        // A status without data is worthless.
        let names = try Disk.names(in: home)
        if Set(names).isSubset(of: ["volume.json", "volume.json.new", "trash.json"]) {
            for name in names { unlink("\(home)/\(name)") }
            if rmdir(home) == 0 { return }
        }
        throw StellarError(
            .failedPrecondition,
            "\(home) exists but has no valid volume.json, so Stellar does not use or replace it. Move it away and try again"
        )
    }

    private func place(_ path: String, as id: VolumeID) throws {
        try move(path, to: folders.home(id))
        try synchronize(directory)
    }

    private func exchange(_ path: String, with id: VolumeID) throws {
        try VolumeFolders.exchange(path, with: folders.home(id))
        try synchronize(directory)
    }

    /// Fails if the target is a directory with any content.
    private func move(_ path: String, to target: String) throws {
        guard rename(path, target) == 0 else { throw Disk.failure("move \(path) to", target) }
    }

    private func remember(_ status: VolumeStatus) throws {
        guard !hasEverHad(status.claim.id) else { return }
        try folders.create(".history")
        try write([], to: marker(of: status.claim.id))
    }

    private func usingReserve<Result>(_ change: () throws -> Result) throws -> Result {
        defer { reserve.fill() }
        do {
            return try change()
        } catch {
            guard unlink(reserve.path) == 0 else { throw error }
            // Some file systems reuse freed blocks only after a commit.
            try? VolumeFolders.flush(directory)
            return try change()
        }
    }

    private func read<Value: StoredValue>(_ path: String) -> Value? {
        guard let bytes = ProcFile.bytes(path, limit: Self.maximumFileSize) else { return nil }
        if let known = Self.decoded.withLock({ $0[path] }), known.bytes == bytes { return known.value as? Value }
        guard let value = Value(bytes) else { return nil }
        Self.decoded.withLock { decoded in
            if decoded.count >= Self.maximumDecoded { decoded = [:] }
            decoded[path] = (bytes, value)
        }
        return value
    }

    private func write(_ bytes: [UInt8], to path: String) throws {
        do {
            try FileReplacement.replace(path, with: bytes, mode: 0o600, isDurable: true)
        } catch {
            throw Disk.failure(error.operation, error.path, error.code)
        }
    }

    /// Makes the renames in a directory durable.
    private func synchronize(_ path: String) throws {
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Disk.failure("open", path) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 else { throw Disk.failure("write", path) }
    }
}
