import StellarTransfer

/// The connection between the two nodes of a transfer, which decides how files are sent.
package struct TransferLink: Sendable, Hashable {
    /// The bytes per second from which a changed file arrives sooner whole than rsync finds its differences. A link of 1 Gbit/s
    /// stays below it, and so is not filled with unchanged data.
    package static let wholeFileRate: Double = 150e6
    /// With fewer bytes, measuring the link would cost more than whole files can save.
    static let minimumMeasuredSize: UInt64 = 64 << 20

    /// The algorithms that the rsync of both nodes has. Empty if the receiver takes no ``TransferMode``.
    var compressions: Set<TransferMode.Compression>
    var isDistant: Bool
    /// Whether either node pays for its traffic.
    var isMetered: Bool
    /// In bytes per second; nil until a step of the transfer has measured it.
    var rate: Double?

    package init(compressions: Set<TransferMode.Compression> = [], isDistant: Bool = false, isMetered: Bool = false) {
        self.compressions = compressions
        self.isDistant = isDistant
        self.isMetered = isMetered
    }

    /// zstd costs less CPU time than it saves in relaying. zlib is slower than a local network.
    var compression: TransferMode.Compression? {
        if compressions.contains(.zstd) { return .zstd }
        return compressions.contains(.zlibx) && (isDistant || isMetered) ? .zlibx : nil
    }

    /// Whether a step with files of `size` bytes should send them whole, if the link turns out to reach ``wholeFileRate``.
    ///
    /// An update in place never does, because it then writes only the changed blocks to the receiver's disk.
    func allowsWholeFiles(in step: TransferStep, size: UInt64) -> Bool {
        guard compression != nil, !isDistant, !isMetered else { return false }
        return (step == .copyChanged || step == .replace) && size >= Self.minimumMeasuredSize
    }
}
