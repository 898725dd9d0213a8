import FoundationEssentials

@testable import StellarAPI
@testable import StellarClient

/// Fuzzes an image archive whose files are the NUL-separated parts of the input. Also uses the input as a chunk of a
/// pushed blob.
@Sendable func fuzzArchive(_ input: [UInt8]) {
    let paths = ["manifest.json", "config.json", "layer.tar", "index.json", "blobs/sha256/a"]
    let parts = input.split(separator: 0, omittingEmptySubsequences: false).map { Data($0) }
    if let archive = try? ImageArchive(files: Dictionary(uniqueKeysWithValues: zip(paths, parts))), parts.count < 4 {
        require(
            (try? archive.blob(archive.target.digest, size: archive.target.size)) != nil,
            "a Docker archive gets a manifest"
        )
    }
    try? TemporaryFile().append(gzip: Data(input))
    var request = ImagesPushRequest(id: 1, chunk: Data(input))
    require(request.chunk == Data(input), "a chunk survives its compression")
    request.data = Data(input)
    request.compressed = true
    require(request.chunk?.count ?? 0 <= ImagesPushRequest.maximumChunk, "a chunk stays within its limit")
}
