import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf
import SystemPackage

struct VolumesExport: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "export",
        abstract: "Write a volume to stdout as a tar archive.",
        usage: "sctl [global options] volumes export <name> [--node <node>] [--replaced] > <file>",
        discussion: """
            The archive has the files as they were at one instant, like a disk after a power cut. If the volume is in \
            use, its node first makes a temporary copy, which can freeze a busy service for up to two seconds. Without \
            room for that copy, the export fails if a file changes.

            EXAMPLES:
              sctl volumes export shop.data | gzip > data.tar.gz
              sctl volumes export shop.data --node node-2 > data.tar
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument

    @Option(node: "Back up the data on this node. (default: the primary's node)")
    var node: String?

    @Flag(
        help:
            "Write only the files that deploys have overwritten or deleted in conflicts. They stay on their node for a week."
    )
    var replaced = false

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        guard isatty(STDOUT_FILENO) == 0 else {
            throw Failure(
                "stdout is a terminal; redirect the backup to a file: \(Remedy("volumes", "export")) … > data.tar"
            )
        }
        var request = VolumeBackupRequest()
        request.name = name
        request.node = node ?? ""
        request.replaced = replaced
        var isWhole = false
        try await withClient(limit: nil) { client in
            try await client.volumes.backup(request) { response in
                switch response.content {
                case .data(let data): console.write(Array(data))
                case .digest: isWhole = true
                case nil: break
                }
            }
        }
        guard isWhole else { throw Failure("the backup ended early, and is not complete") }
    }
}

struct VolumesImport: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "import",
        abstract: "Restore a volume from a tar archive on stdin.",
        usage: "sctl [global options] volumes import <name> [--node <node>] < <file>",
        discussion: """
            The archive may be compressed with gzip or zstd. Nothing changes until the whole archive has arrived, and \
            the old data is then moved to the trash. The volume must already exist; see 'sctl volumes create'.

            EXAMPLES:
              sctl stop shop.db
              sctl volumes import shop.data < data.tar.gz
              sctl start shop.db
            """
    )

    /// The maximum number of bytes to send in one message.
    private static let chunk = 64 << 10

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument

    @Option(node: "The node to restore to, if the primary is missing or unreachable.")
    var node: String?

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        guard isatty(STDIN_FILENO) == 0 else {
            throw Failure("stdin is a terminal; give it an archive: \(Remedy("volumes", "import")) … < data.tar")
        }
        var input = stat()
        let isFile = fstat(STDIN_FILENO, &input) == 0 && input.st_mode & S_IFMT == S_IFREG
        let size = isFile ? UInt64(clamping: input.st_size) : 0
        let outcome = try await withClient(limit: nil) { client in
            try await client.volumes.restore(name, on: node ?? "", size: size) { call in
                var bytes = [UInt8](repeating: 0, count: Self.chunk)
                while true {
                    let count = read(STDIN_FILENO, &bytes, bytes.count)
                    if count < 0, errno == EINTR { continue }
                    guard count >= 0 else { throw Failure("stdin: \(Errno(rawValue: errno))") }
                    guard count > 0 else { break }
                    try await call.send(.with { $0.data = Data(bytes[..<count]) })
                }
                try await call.send(.with { $0.digest = "" })
            }
        }
        let change = VolumeChange(outcome)
        report(change, action: "restored", text: "restored \(change.volumeList) on \(change.nodeList)")
    }
}
