import StellarAPI
package import StellarCore
import StellarStore
package import StellarSystem

/// The uploaded content of one entry of a service's `files`.
package struct StoredFile: Sendable {
    /// The length of `sha256:` and 64 digits.
    private static let digestLength = 71

    package var digest: String
    /// An encoded `FileTree`.
    package var bytes: ArraySlice<UInt8>

    package init(digest: String, bytes: ArraySlice<UInt8>) {
        self.digest = digest
        self.bytes = bytes
    }

    /// Stores the digest, followed by the content.
    static var codec: TableCodec<Self> {
        TableCodec {
            Array($0.digest.utf8) + $0.bytes
        } decode: {
            Self(digest: String(decoding: $0.prefix(digestLength), as: UTF8.self), bytes: $0.dropFirst(digestLength))
        }
    }
}

extension StoreBackend {
    /// The content that was uploaded for an app; nil if this node has no copy that matches the digest.
    package func fileTree(digest: String, app: String) -> FileTree? {
        for row in rows(in: Tables.files, under: app) where row.value.digest == digest {
            let bytes = Array(row.value.bytes)
            if FileTree.digest(of: bytes) == digest { return FileTree(encoded: bytes) }
        }
        return nil
    }

    /// The content of a service's file. A spec can reach a node before its files do, so this waits for the store to sync.
    package func content(of file: ServiceFile, app: String, clock: HostClock) async throws -> FileTree {
        if case .text(let text) = file.content { return .file(mode: 0o644, bytes: Array(text.utf8)) }
        let deadline = clock.now + .seconds(20)
        while let digest = file.digest, clock.now < deadline {
            if let tree = fileTree(digest: digest, app: app) { return tree }
            try await clock.sleep(for: .milliseconds(100))
        }
        throw StellarError(
            .unavailable,
            "the content of \(file.destination) has not reached this node; if this persists, deploy the app again"
        )
    }
}
