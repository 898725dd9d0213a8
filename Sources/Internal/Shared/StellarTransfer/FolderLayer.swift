package import StellarPlatform

/// The image layer of a mounted directory, as an index into the bytes of its tar archive.
package struct FolderLayer: Sendable {
    package struct Member: Sendable {
        /// A file's entry has no hash.
        package let entry: SeedManifest.Entry
        package let headers: Data
        /// The content and its padding.
        package let body: Data

        package var content: Data { body.prefix(Int(entry.size)) }
    }

    /// A name with this prefix deletes a file when a layer is unpacked (OCI image specification, "Whiteouts").
    package static let whiteoutPrefix: String = ".wh."

    /// Limits the memory of the index, in bytes. That is about 120,000 files.
    private static let maximumFootprint: Int = 32 << 20
    private static let footprintOfMember: Int = 240
    package static let maximumMembers: Int = maximumFootprint / footprintOfMember

    /// In ascending order of their paths. The parent of each is an earlier member, and a directory.
    package private(set) var members: [Member] = []

    /// Reads untrusted bytes. Returns nil unless they are an archive as `sctl` writes it, with few enough members.
    package init?(archive: Data) {
        var rest: Data = archive
        var tree: SeedManifest.TreeCheck = SeedManifest.TreeCheck()
        var footprint: Int = 0
        while rest.count > TarFormat.end.count {
            guard let (entry, headers) = TarFormat.readHeaders(from: &rest),
                let body = rest.take(TarFormat.padded(Int(entry.size)))
            else { return nil }
            footprint += Self.footprintOfMember + entry.path.count + entry.content.count
            guard footprint <= Self.maximumFootprint, tree.accepts(entry),
                !entry.path.name.starts(with: Self.whiteoutPrefix.utf8)
            else { return nil }
            members.append(Member(entry: entry, headers: headers, body: body))
        }
        guard !members.isEmpty, rest == Data(TarFormat.end) else { return nil }
    }
}
