/// One call that the sender of a volume makes to the receiving node. The receiver derives all arguments and paths from it.
///
/// Unchanged files in the staging directory are hard links to the receiver's existing copy. To keep that copy intact, no step
/// changes the contents or attributes of such a file: it is replaced instead.
package enum TransferStep: String, Sendable, CaseIterable {
    /// Fails unless the receiver has room. The input is one message: the number of bytes, as a big-endian 64-bit integer.
    case checkRoom
    /// Reads its input and drops it, so that the sender can measure the link.
    case discard
    /// Lists the files of the existing copy that have several names.
    case listLinked
    /// Both passes: copies listed files that are not staged yet, sending their differences from the existing copy.
    case copyChanged
    /// First pass: links the other files to the existing copy if their size and modification time match, or else copies them.
    case copyRest
    /// Like ``copyRest``, but compares checksums.
    case copyRestByChecksum
    /// Writes the staged data to disk, and lists its large files that have only one name.
    case flush
    /// Final pass: updates the listed files in place. They must be among those that ``flush`` listed.
    case overwrite
    /// Final pass: replaces the listed files.
    case replace
    /// Final pass: adds and deletes files and links, and sets the attributes of directories.
    case finish
    /// Both passes: copies the volume's seeds, which are stored beside its data.
    case copySeeds

    /// The options for rsync on both sides. They need rsync 3.2 or later.
    package var options: [String] {
        // Links, hard links, owners, devices, times, modes, ACLs, extended attributes and sparse files.
        let common = ["-lHogDtpAXS", "--numeric-ids", "--modify-window=-1", "--force"]
        let listed = ["--relative", "--dirs", "--ignore-times"]
        switch self {
        case .copyChanged, .replace: return common + listed
        case .overwrite: return common + listed + ["--inplace"]
        case .copyRest: return common + ["--recursive", "--ignore-existing"]
        case .copyRestByChecksum: return common + ["--recursive", "--ignore-existing", "--checksum"]
        case .finish, .copySeeds: return common + ["--recursive", "--delete"]
        case .checkRoom, .discard, .listLinked, .flush: return []
        }
    }

    /// The options that connect the sending rsync to its descriptors 5 (input) and 6 (output) in place of ssh. The relay
    /// ignores the host and command that rsync appends.
    package static let senderOptions = ["--no-inc-recursive"] + relayOptions
    static let relayOptions = [
        "--blocking-io",
        "--rsh=sh -c 'exec 3<&0 <&5 2>/dev/null; cat <&3 >&6 & exec cat 3<&-' sh",
    ]
    /// The options of the receiving rsync. `-e` lists the sender's features: those of rsync 3.2, without incremental recursion.
    package static let receiverOptions = ["--server", "-e.LsfxCIvu"]
    /// The options that make the sending rsync read the list of files from its standard input.
    package static let listOptions = ["--files-from=-", "--from0", "--ignore-missing-args"]
    /// The options that make the sending rsync read the patterns of files to skip from its standard input.
    package static let exclusionOptions = ["--from0", "--exclude-from=-"]

    /// Whether rsync succeeded. While the data changes, files may shrink (status 23) or vanish (24).
    package func accepts(status: Int32) -> Bool {
        status == 0 || [.copyChanged, .copyRest, .copyRestByChecksum].contains(self) && [23, 24].contains(status)
    }
}
