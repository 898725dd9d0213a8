import StellarAPI
import StellarCore
import StellarPlatform
import StellarTransfer
import SwiftProtobuf

extension ImageArchive {
    /// Makes an image with one layer of a project's read-only files, for nodes of any architecture. Blocking.
    init(content files: LocalSeed) throws {
        let archive: TemporaryFile = try TemporaryFile()
        for entry in files.manifest.entries where !files.isFile || entry.kind == .file {
            let name: [UInt8] = files.isFile ? Array(Mount.contentName.utf8) : TarFormat.name(of: entry.path)
            try archive.append(TarFormat.headers(of: entry, named: name))
            guard entry.size > 0 else { continue }
            try archive.append(entry, of: files)
            try archive.append(TarFormat.padding(after: Int(entry.size)))
        }
        try archive.append(TarFormat.end)
        self.init(layer: try archive.mapped())
    }

    /// Makes the image of an `ApplicationStoredSeed`, which has some of the local files. Blocking.
    init(seed manifest: SeedManifest, from files: LocalSeed) throws {
        let (archive, listing): (TemporaryFile, [UInt8]) = (try TemporaryFile(), manifest.encoded)
        var whole: SeedManifest.Entry = SeedManifest.Entry(path: [], kind: .file, mode: 0o600)
        whole.size = UInt64(listing.count) + manifest.size
        try archive.append(TarFormat.headers(of: whole, named: Array(Mount.contentName.utf8)) + listing)
        for entry in manifest.entries where entry.size > 0 { try archive.append(entry, of: files) }
        try archive.append(TarFormat.padding(after: Int(whole.size)) + TarFormat.end)
        self.init(layer: try archive.mapped())
    }

    /// Makes the image of read-only files whose layer the node has built.
    init(storedLayer layer: ImagesDescriptor) {
        self.init()
        addIndex(for: layer)
    }

    private init(layer bytes: Data) {
        self.init()
        let layer: ImagesDescriptor = add(Layer(bytes: bytes), diffID: nil)
        addIndex(for: layer)
    }

    private mutating func addIndex(for layer: ImagesDescriptor) {
        let manifests = ["amd64", "arm64"].map { architecture in
            let platform = #""os":"linux","architecture":"\#(architecture)""#
            let settings = #"{\#(platform),"rootfs":{"type":"layers","diff_ids":["\#(layer.digest)"]}}"#
            let manifest = addManifest(configuration: Data(settings.utf8), layers: [layer])
            return #"{\#(manifest.jsonMembers),"platform":{\#(platform)}}"#
        }
        target = addDocument(#""manifests":[\#(manifests.joined(separator: ","))]"#, as: "index.v1+json")
    }
}

extension TemporaryFile {
    /// Appends the content of a local file, which must still be what its entry says.
    func append(_ entry: SeedManifest.Entry, of files: LocalSeed) throws {
        let hash = try Digest.hash(ofFile: files.open(entry), size: entry.size, copyingTo: { try append($0) })
        guard hash == entry.content else {
            throw StellarError(.aborted, "\(entry.displayPath) changed during the upload; try again")
        }
    }
}
