import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf

struct VolumesBackup: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "backup",
        abstract: "Write a volume to stdout, as a tar archive.",
        usage: "sctl [global options] volumes backup <volume> [--node <node>] > <file>",
        discussion: """
              sctl volumes backup shop.db.0.data | gzip > data.tar.gz

            Data that the replica writes during the backup can be missing or incomplete. For an exact backup, run 'sctl apps stop' \
            first.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument
    @OptionGroup var place: VolumeNodeOption

    func run() async throws {
        guard isatty(STDOUT_FILENO) == 0 else {
            throw Failure("a backup is no text for a terminal; write it to a file: sctl volumes backup … > data.tar")
        }
        let isWhole = try await withClient(limit: nil) { client in
            try await client.volumes.backup(argument.volume, on: place.node ?? "") { responses in
                var isWhole = false
                for try await response in responses {
                    switch response.content {
                    case .data(let data): console.write(Array(data))
                    case .digest: isWhole = true
                    case nil: break
                    }
                }
                return isWhole
            }
        }
        guard isWhole else { throw Failure("the backup ended early, and is not complete") }
    }
}

struct VolumesRestore: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restore",
        abstract: "Replace the content of a volume by a tar archive on stdin.",
        usage: "sctl [global options] volumes restore <volume> [--node <node>] < <file>",
        discussion: """
              sctl apps stop shop.db
              gunzip < data.tar.gz | sctl volumes restore shop.db.0.data
              sctl apps start shop.db

            The old content stays until the archive is complete. A volume that does not exist is made.
            """
    )

    /// The maximum number of bytes to send in one message.
    private static let chunk = 64 << 10

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument
    @OptionGroup var place: VolumeNodeOption

    func run() async throws {
        guard isatty(STDIN_FILENO) == 0 else {
            throw Failure("stdin is a terminal; give it an archive: sctl volumes restore … < data.tar")
        }
        let node = try await withClient(limit: nil) { client in
            try await client.volumes.restore(argument.volume, on: place.node ?? "") { call in
                var bytes = [UInt8](repeating: 0, count: Self.chunk)
                while true {
                    let count = read(STDIN_FILENO, &bytes, bytes.count)
                    if count < 0, errno == EINTR { continue }
                    guard count >= 0 else { throw Failure("stdin: \(String(cString: strerror(errno)))") }
                    guard count > 0 else { break }
                    try await call.send(.with { $0.data = Data(bytes[..<count]) })
                }
                try await call.send(.with { $0.digest = "" })
            }
        }
        report(argument.volume, "restored", "restored \(argument.volume) on \(node)")
    }
}
