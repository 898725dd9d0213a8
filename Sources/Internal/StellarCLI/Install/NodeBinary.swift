import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPC

struct BinaryOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The Linux binary to install. (default: the stellar binary in the same directory as sctl)",
            valueName: "file"
        ),
        completion: .file()
    )
    var binary: String?

    func load() throws -> NodeBinary { try NodeBinary(path: binary ?? SiblingProgram.path(of: "stellar") ?? "stellar") }
}

/// A `stellar` binary on this machine, to be uploaded to nodes.
struct NodeBinary {
    private static let maximumBytes = 1 << 30
    /// `uname -m`, by the low byte of an ELF header's `e_machine` (elf(5)).
    private static let machines: [UInt8: String] = [62: "x86_64", 183: "aarch64"]
    private static let machineOffset = 18

    let path: String
    let bytes: [UInt8]
    /// The SHA-256, in hexadecimal.
    let checksum: String
    private let machine: String

    /// - Throws: ``Failure`` if the file is not a Linux executable, or does not match the `.sha256` file next to it.
    init(path: String) throws {
        let advice = "pass the stellar binary of a Linux release with --binary"
        self.path = path
        do { bytes = try FileBytes.read(path, limit: Self.maximumBytes) } catch {
            throw Failure("cannot read \(path): \(error); \(advice)")
        }
        guard bytes.starts(with: "\u{7F}ELF".utf8), bytes.count > Self.machineOffset,
            let machine = Self.machines[bytes[Self.machineOffset]]
        else { throw Failure("\(path) is not a Linux executable; \(advice)") }
        self.machine = machine
        checksum = Digest.sha256(bytes).hexadecimal
        if let listed = try? FileBytes.read("\(path).sha256", limit: 4096), !listed.starts(with: checksum.utf8) {
            throw Failure("\(path) does not match the checksum in \(path).sha256; download it again")
        }
    }

    /// - Throws: ``Failure`` if the binary is for another CPU architecture.
    func checkRuns(on host: HostDescription) throws {
        guard machine != host.machine else { return }
        throw Failure(
            "\(host.host) is \(host.machine), but \(path) is for \(machine); pass a matching one with --binary"
        )
    }
}
