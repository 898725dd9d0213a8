import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarRPC

/// The published release that this `sctl` came from. Its files are trusted because of their signature, not their address.
struct Release {
    /// The identity and the namespace of the signature (ssh-keygen(1), `-Y verify`). `make dist` and `install.sh` use it too.
    private static let signer = "stellar-release"
    private static let maximumListBytes = 64 << 10
    private static let maximumArchiveBytes = 512 << 20

    /// The URL of the directory with the release's files.
    let url: String
    /// The public key of the signature, as in an `authorized_keys` file.
    let key: String

    /// Reads the file that `make dist` puts in each package. Returns nil for a build from source.
    static var installed: Release? {
        guard let own = ownBinaryPath, let path = SiblingProgram.path(of: "../share/stellar/release"),
            let bytes = FileBytes.read(path, beside: own, limit: maximumListBytes)
        else { return nil }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n").map(String.init)
        return lines.count == 2 ? Release(url: lines[0], key: lines[1]) : nil
    }

    /// Downloads and verifies the binaries for nodes of one CPU architecture.
    ///
    /// - Throws: ``Failure`` if a file is missing, incomplete or not signed with ``key``.
    func download(_ architecture: NodeBinary.Architecture) throws -> NodeBinary {
        try ScratchDirectory.with { try download(architecture, into: $0) }
    }

    private func download(_ architecture: NodeBinary.Architecture, into directory: String) throws -> NodeBinary {
        let name = "stellar-\(BuildInformation.version)-linux-\(architecture)"
        let archive = "\(name).tar.gz"
        Console.current.note("Downloading \(url)/\(archive)".singleLine)
        guard let listed = try checksums(in: directory).first(where: { $0.hasSuffix("  \(archive)") }) else {
            throw failure("the release at \(url) has no \(archive)")
        }
        let bytes = try fetch(archive, into: directory, limit: Self.maximumArchiveBytes)
        guard listed.hasPrefix("\(Digest.sha256(bytes).hexadecimal) ") else {
            throw failure("\(url)/\(archive) does not match its signed checksum, so it is incomplete or was altered")
        }
        guard try Program("tar").run(["-xzof", "\(directory)/\(archive)", "-C", directory, "\(name)/bin"]) else {
            throw failure("cannot unpack \(archive) in /tmp")
        }
        return try NodeBinary(path: "\(directory)/\(name)/bin/stellar", name: name)
    }

    /// The lines of `SHA256SUMS`, once its signature is verified.
    private func checksums(in directory: String) throws -> [Substring] {
        let list = try fetch("SHA256SUMS", into: directory, limit: Self.maximumListBytes)
        _ = try fetch("SHA256SUMS.sig", into: directory, limit: Self.maximumListBytes)
        let signers = "\(directory)/signers"
        try Data("\(Self.signer) \(key)\n".utf8).write(to: URL(fileURLWithPath: signers))
        let arguments = ["-Y", "verify", "-f", signers, "-I", Self.signer, "-n", Self.signer]
        guard
            try Program("ssh-keygen").output(of: arguments + ["-s", "\(directory)/SHA256SUMS.sig"], input: list).status
                == 0
        else {
            throw failure("\(url)/SHA256SUMS is not signed with the release's key, so it is incomplete or was altered")
        }
        return String(decoding: list, as: UTF8.self).split(separator: "\n")
    }

    private func fetch(_ file: String, into directory: String, limit: Int) throws -> [UInt8] {
        let path = "\(directory)/\(file)"
        // Gives up on a download that stalls for half a minute.
        let options = [
            "-fsSL", "--connect-timeout", "30", "--speed-limit", "1", "--speed-time", "30", "--max-filesize",
            "\(limit)",
        ]
        guard try Program("curl").run(options + ["--output", path, "--url", "\(url)/\(file)"]),
            let bytes = try? FileBytes.read(path, limit: limit)
        else { throw failure("cannot download \(url)/\(file)") }
        return bytes
    }

    private func failure(_ reason: String) -> Failure {
        Failure(reason, notes: ["No server was changed. Try again, or pass a stellar binary with --binary."])
    }
}
