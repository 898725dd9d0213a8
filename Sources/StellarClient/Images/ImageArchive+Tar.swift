import StellarCompose
import StellarCore
import StellarPlatform
import SystemPackage

extension ImageArchive {
    package static func tarArguments(unpacking file: String, into directory: String) -> [String] {
        ["-xf", file, "-C", directory, "--no-same-owner", "--no-same-permissions"]
    }

    /// Opens a directory with an image layout, or a tar archive, which may be compressed. You may then delete it.
    ///
    /// - Throws: `StellarError` unless it can be read and has exactly one image.
    public init(path: String) async throws {
        do {
            var status = stat()
            guard stat(path, &status) == 0 else { throw StellarError(.invalidArgument, "\(Errno(rawValue: errno))") }
            if status.st_mode & S_IFMT == S_IFDIR {
                self = try Self(directory: path)
                return
            }
            self = try await ScratchDirectory.during { directory in
                // With a relative path, tar would take HOST:FILE for a remote file.
                let arguments = Self.tarArguments(unpacking: path.realPath ?? path, into: directory)
                guard try await LocalProgram.run(["tar"] + arguments) else {
                    throw StellarError(.invalidArgument, "tar cannot unpack it; it may be truncated or not an archive")
                }
                return try Self(directory: directory)
            }
        } catch let error as StellarError {
            throw StellarError(error.code, "cannot read \(path): \(error)")
        }
    }
}
