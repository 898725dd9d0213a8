import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import SystemPackage

extension ImageArchive {
    static func tarArguments(unpacking file: String, into directory: String) -> [String] {
        ["-xf", file, "-C", directory, "--no-same-owner", "--no-same-permissions"]
    }

    /// Opens a directory with an image layout, or a tar archive, which may be compressed.
    static func open(_ path: String) throws -> Self {
        var status = stat()
        guard stat(path, &status) == 0 else {
            throw Failure("cannot read \(path): \(Errno(rawValue: errno))")
        }
        do {
            guard status.st_mode & S_IFMT != S_IFDIR else { return try Self(directory: path) }
            return try ScratchDirectory.with { directory in
                // With a relative path, tar would take HOST:FILE for a remote file.
                let arguments = tarArguments(unpacking: path.realPath ?? path, into: directory)
                guard try Program("tar").run(arguments) else {
                    throw Failure("tar cannot unpack it; it may be truncated or not an archive")
                }
                return try Self(directory: directory)
            }
        } catch let error as StellarError {
            throw Failure("cannot read \(path): \(error)")
        } catch let failure as Failure {
            throw Failure("cannot read \(path): \(failure.messages.joined(separator: "; "))")
        }
    }
}
