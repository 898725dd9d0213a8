import StellarCore

/// Divides the free space of a disk between running apps and incoming data.
package struct DiskRoom: Sendable {
    package var totalBytes: UInt64
    package var freeBytes: UInt64
    var totalInodes: UInt64 = 0
    package var freeInodes: UInt64 = 0

    /// The bytes that incoming volume data must leave free.
    var reserve: UInt64 { min(totalBytes / 8, 5 << 30) }
    private var inodeReserve: UInt64 { min(totalInodes / 16, 500_000) }

    /// The bytes that incoming volume data may use.
    package var available: UInt64 { freeInodes < inodeReserve ? 0 : freeBytes - min(reserve, freeBytes) }

    /// Whether the trash should be emptied early. The limit is inside the reserve, so data that fits never reaches it.
    package var isLow: Bool { freeBytes < reserve / 5 * 4 || freeInodes < inodeReserve / 5 * 4 }

    /// Explains why `bytes` more do not fit; nil if they do.
    package func shortage(for bytes: UInt64) -> String? {
        guard bytes >= available else { return nil }
        guard freeInodes >= inodeReserve else { return "the disk has only \(freeInodes) free inodes" }
        return (bytes > 0 ? "it needs \(HumanSize.format(bytes)), but " : "")
            + "\(HumanSize.format(freeBytes)) is free, and \(HumanSize.format(reserve)) must stay free for running apps"
    }

    /// The free share of the bytes or of the inodes, whichever is smaller. Some file systems report no inodes.
    package var freePercent: Int {
        let bytes: Double = 100 * Double(freeBytes) / Double(max(totalBytes, 1))
        let inodes: Double = totalInodes == 0 ? 100 : 100 * Double(freeInodes) / Double(totalInodes)
        return Int(min(bytes, inodes))
    }

    /// Whether so little is free that neither the database nor a container works reliably.
    package var isFull: Bool { freeBytes < minimumFree || isOutOfInodes }
    package var isOutOfInodes: Bool { freeInodes < min(totalInodes / 20, 1000) }
    private var minimumFree: UInt64 { min(totalBytes / 20, 64 << 20) }

    /// The bytes that large images must leave free. This is less than for volume data, so that a fix can be deployed.
    package var imageReserve: UInt64 { min(totalBytes / 20, 1 << 30) }

    /// The free bytes without which layers of this size are refused. A layer is stored as it arrives, and again unpacked.
    ///
    /// Small layers need less than ``imageReserve``, because they cannot grow by much when they are unpacked.
    package func required(forLayers bytes: UInt64) -> UInt64 {
        let stored = 2 * bytes
        return stored + min(imageReserve, minimumFree + stored)
    }

    /// The most space that layers typically take: they are stored, and unpack to at most three times their size.
    package static func footprint(ofLayers bytes: UInt64) -> UInt64 { 4 * bytes }

    /// Whether old images should make way for layers of this size.
    package func isTight(forLayers bytes: UInt64) -> Bool {
        if freeInodes < inodeReserve { return true }
        return freeBytes < max(imageReserve + Self.footprint(ofLayers: bytes), min(totalBytes / 100 * 15, 10 << 30))
    }

    /// Whether the next deploy may lack room. An image in use takes about as much space as its next build.
    package var isOverHalfFull: Bool { freePercent < 50 }

    /// Whether unused images expire early. The kubelet has the same threshold.
    package var isUnderPressure: Bool { 1 - Double(freeBytes) / Double(totalBytes) > 0.85 }

    /// The ``freePercent`` below which the disk alert fires. It is higher for a firing alert, so that the alert does not flap.
    package static func alertPercent(isFiring: Bool) -> Int { isFiring ? 12 : 10 }

    /// Whether restic may keep a cache, which can grow well beyond its usual size during a run.
    package var hasRoomForBackupCache: Bool { freeBytes >= 2 << 30 }

    /// The most bytes that a deploy may upload to a volume. Small uploads may use the reserve, but never the whole disk.
    package var uploadLimit: UInt64 { freeBytes / 20 * 19 }

    /// The space that a temporary copy of a volume must leave free, to stay above ``isLow``. A disk that is about that full
    /// already can still spare a tenth of its free space.
    package var captureReserve: (bytes: UInt64, inodes: UInt64) {
        (min(totalBytes / 10, freeBytes / 10 * 9), min(totalInodes / 20, freeInodes / 10 * 9))
    }
}

extension DiskRoom {
    /// Measures the file system that contains `path`; nil if it does not report its size.
    package init?(at path: String) {
        guard let space = DiskSpace(at: path), space.totalBytes > 0 else { return nil }
        self.init(space)
    }

    package init(_ space: DiskSpace) {
        self.init(
            totalBytes: space.totalBytes,
            freeBytes: space.freeBytes,
            totalInodes: space.totalInodes,
            freeInodes: space.freeInodes
        )
    }
}
