/// The arguments with which rsync(1) sends the differences between two versions of an uncompressed image layer.
///
/// The sender is rsync's client. A sending server would accept filter rules, with which the receiver could read other files.
package enum LayerRsync {
    /// The size in bytes below which rsync's round trips take longer than sending the layer.
    package static let minimumSize: Int64 = 1 << 20

    /// The directory beside the receiver's file in which a broken transfer leaves what has arrived.
    package static let partialDirectory = "partial"

    /// With a timeout, a busy rsync sends a keepalive message after half of it.
    private static let options = ["-z", "--ignore-times", "--timeout=50"]

    /// An rsync that sends nothing for this long has stalled. It is below the minute for which a node waits for its client.
    package static let silenceLimit = Duration.seconds(35)

    /// Whether an rsync can be the sender, given the output of `rsync --version`. Protocol 31 came with rsync 3.1.
    package static func canSend(versionText: String) -> Bool {
        let words = versionText.split(whereSeparator: \.isWhitespace).drop { $0 != "protocol" }
        return words.dropFirst(2).first.flatMap { Int($0.prefix(while: \.isNumber)) } ?? 0 >= 31
    }

    /// The sender talks to the receiver through its descriptors 5 (input) and 6 (output).
    package static func sending(_ path: String) -> [String] {
        options + TransferStep.relayOptions + ["--copy-links", path, "node:layer"]
    }

    /// The receiver replaces the older layer at `path`. That file must exist, so that rsync accepts exactly one file.
    package static func receiving(_ path: String, size: Int64) -> [String] {
        // A rebuild changes the time in every tar header, which costs a block for each file. So blocks are small, unless
        // their checksums would exceed about 4 MB.
        let blockSize = min(max(size / 500_000, 1024), 128 << 10)
        return TransferStep.receiverOptions + options + [
            "--block-size=\(blockSize)", "--partial-dir", partialDirectory, ".", path,
        ]
    }
}
