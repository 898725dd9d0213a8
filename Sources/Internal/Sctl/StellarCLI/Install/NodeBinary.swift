import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPC

struct BinaryOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The Linux binary to install. (default: a download of sctl's version; for a build from source, the one next to sctl)",
            valueName: "file"
        ),
        completion: .file()
    )
    var binary: String?
}

/// Finds the binary for each server's CPU architecture. Each is read or downloaded once.
struct NodeBinaries {
    /// The value of `--binary`.
    let chosen: NodeBinary?
    private var loaded: [NodeBinary.Architecture: NodeBinary] = [:]

    init(_ option: BinaryOption) throws { chosen = try option.binary.map { try NodeBinary(path: $0) } }

    /// - Throws: ``Failure`` if no binary runs on the host.
    mutating func binary(for host: HostDescription) throws -> NodeBinary {
        guard let architecture = NodeBinary.Architecture(machine: host.machine) else {
            throw Failure("\(host.host) is \(host.machine), but Stellar needs a 64-bit x86 or ARM system")
        }
        if let binary = loaded[architecture] { return binary }
        // A release never uses the binary next to sctl, which may be left from an earlier version.
        let binary =
            try chosen ?? Release.installed?.download(architecture)
            ?? NodeBinary(path: SiblingProgram.path(of: "stellar") ?? "stellar")
        guard binary.architecture == architecture else {
            throw Failure(
                "\(host.host) is \(architecture), but \(binary.name) is for \(binary.architecture); pass a matching one with --binary"
            )
        }
        loaded[architecture] = binary
        return binary
    }
}

/// A `stellar` binary on this machine, to be uploaded to nodes.
struct NodeBinary {
    /// A CPU architecture, named as in Debian and OCI images.
    enum Architecture {
        case amd64, arm64

        /// - Parameter machine: The output of `uname -m`.
        init?(machine: String) {
            guard let known = ["x86_64": Self.amd64, "aarch64": .arm64][machine] else { return nil }
            self = known
        }

        /// Reads the low byte of `e_machine` in an ELF header (elf(5)).
        init?(executable bytes: [UInt8]) {
            guard bytes.starts(with: "\u{7F}ELF".utf8), bytes.count > 18,
                let known = [62: Self.amd64, 183: .arm64][bytes[18]]
            else { return nil }
            self = known
        }
    }

    private static let maximumBytes = 1 << 30

    /// The name for messages.
    let name: String
    let bytes: [UInt8]
    /// The SHA-256, in hexadecimal.
    let checksum: String
    let architecture: Architecture
    /// The `sctl` in the same directory, if it runs on the same nodes.
    let client: [UInt8]?
    /// The `stellar-caddy` in the same directory. A build from source has none.
    let caddy: [UInt8]?

    /// - Throws: ``Failure`` if the file is not a Linux executable, or does not match the `.sha256` file next to it.
    init(path: String, name: String? = nil) throws {
        let advice = "pass the stellar binary of a Linux release with --binary"
        self.name = name ?? path
        do { bytes = try FileBytes.read(path, limit: Self.maximumBytes) } catch {
            throw Failure("cannot read \(path): \(error); \(advice)")
        }
        guard let architecture = Architecture(executable: bytes) else {
            throw Failure("\(path) is not a Linux executable; \(advice)")
        }
        self.architecture = architecture
        checksum = Digest.sha256(bytes).hexadecimal
        if let listed = try? FileBytes.read("\(path).sha256", limit: 4096), !listed.starts(with: checksum.utf8) {
            throw Failure("\(path) does not match the checksum in \(path).sha256; download it again")
        }
        let directory = path.lastIndex(of: "/").map { path[...$0] } ?? ""
        func sibling(_ name: String) -> [UInt8]? {
            FileBytes.read("\(directory)\(name)", beside: path, limit: Self.maximumBytes)
                .flatMap { Architecture(executable: $0) == architecture ? $0 : nil }
        }
        client = sibling("sctl")
        caddy = sibling("stellar-caddy")
    }

    /// Whether the host has this daemon, and the Caddy that comes with it.
    func isInstalled(on host: HostDescription) -> Bool {
        host.checksum == checksum && caddy.map { Digest.sha256($0).hexadecimal == host.caddyChecksum } != false
    }
}
