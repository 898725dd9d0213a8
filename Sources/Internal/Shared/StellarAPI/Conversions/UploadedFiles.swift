package import StellarCore
import StellarPlatform
import StellarRPC

extension FileTree {
    /// The hash by which a spec refers to an encoded tree.
    package static func digest(of encoded: [UInt8]) -> String { "sha256:" + Digest.sha256(encoded).hexadecimal }
}

extension ApplicationCreateRequest {
    /// The maximum size of a request in bytes, including its spec and files.
    package static let maximumSize = maximumSpecSize + FileTree.maximumSizePerApp + (64 << 10)

    /// Validates the uploaded files, and returns them by digest.
    package func uploadedFiles() throws(AppFileErrors) -> [String: [UInt8]] {
        var uploads: [String: [UInt8]] = [:]
        for (index, data) in files.enumerated() {
            let bytes = Array(data)
            guard FileTree(encoded: bytes) != nil else {
                let message = "is malformed, or has more than \(FileTree.maximumSize) bytes"
                throw AppFileErrors([AppFileError(path: "files[\(index)]", message: message)])
            }
            uploads[FileTree.digest(of: bytes)] = bytes
        }
        return uploads
    }
}
