package import FoundationEssentials
import StellarCore
import StellarSystem

// Reads the layers of mounted directories in place, so that a new version can be made from an earlier one.
extension ContainerRuntime {
    private static let folderWork: KeyedLock<Bool> = KeyedLock()

    /// Runs blocking work on the layers of mounted directories, one job at a time. That limits its memory and its threads.
    package func withFolderLayers<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value
    {
        try await Self.folderWork.withLock(true) { try await blocking(body) }
    }

    /// Maps a blob into memory, where it stays readable after its deletion; nil if this process cannot see its file.
    package func mappedBlob(_ digest: ContentDigest) async throws -> Data? {
        guard let directory = try await contentDirectory() else { return nil }
        let path: String = "\(directory)/blobs/\(digest.algorithm.rawValue)/\(digest.hexadecimal)"
        return try await blocking { try? Data(contentsOf: URL(filePath: path), options: .alwaysMapped) }
    }
}
