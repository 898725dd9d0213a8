import Glibc
import StellarNet
import StellarSystem

/// The helper binaries that containerd and CNI run on the daemon's behalf. The daemon installs them in `DataDir/bin`,
/// so a node needs only the `stellar` binary.
///
/// `stellar-cni-ipam` is a link to `stellar`. `stellar-log` is a separate executable, because one copy runs for each container,
/// and loading `stellar` would cost each of them megabytes. A release appends it to `stellar` (scripts/build/bundle.sh); a development
/// build has it in the same directory.
package struct HelperBinaries: Sendable {
    private static let logName = "stellar-log"
    /// A bundle ends with the size of the log writer in ten decimal digits, and then this text.
    private static let mark = Array(" \(logName)\n".utf8)
    private static let trailerBytes = 10 + mark.count

    package let directory: String

    package init(dataDirectory: String) { directory = "\(dataDirectory)/bin" }

    /// The path of `stellar-log`. If it is nil, container logs have no timestamps and no size limit.
    var logWriter: String? { ProgramSearch.path(of: Self.logName, in: "\(directory):\(Disk.ownFolder)") }

    package var problem: String? {
        guard logWriter == nil else { return nil }
        return "cannot run \(directory)/\(Self.logName), so container logs have no timestamps and no size limit; "
            + "use an unmodified release of stellar, and do not mount the data directory with noexec"
    }

    /// Creates or updates the helper binaries. Writes nothing if they are up to date, so that the daemon can start on a
    /// full disk.
    package func install() throws {
        try Disk.makeDirectory(directory)
        let plugin = "\(directory)/\(IPAMPluginRequest.program)"
        if Disk.linkTarget(plugin) != Disk.ownProgram {
            unlink(plugin)
            guard symlink(Disk.ownProgram, plugin) == 0 else { throw Disk.failure("create", plugin) }
        }
        let path = "\(directory)/\(Self.logName)"
        guard let program = try Self.bundledLogWriter(), !Self.file(at: path, equals: program) else {
            return
        }
        do { try FileReplacement.replace(path, with: program, mode: 0o755, isDurable: true) } catch {
            throw Disk.failure("write", error.path, error.code)
        }
    }

    /// `==` compares arrays byte by byte, which is slow for megabytes.
    private static func file(at path: String, equals program: [UInt8]) -> Bool {
        guard let bytes = try? Disk.tail(path, bytes: program.count + 1) else { return false }
        return bytes.count == program.count && memcmp(bytes, program, bytes.count) == 0
    }

    private static func bundledLogWriter() throws -> [UInt8]? {
        let trailer = try Disk.tail("/proc/self/exe", bytes: trailerBytes)
        guard trailer.suffix(mark.count).elementsEqual(mark),
            let size = UInt32(String(decoding: trailer.dropLast(mark.count), as: UTF8.self))
        else { return nil }
        var program = try Disk.tail("/proc/self/exe", bytes: Int(size) + trailerBytes)
        program.removeLast(min(trailerBytes, program.count))
        return program
    }
}
