import FoundationEssentials
import Glibc

@testable import StellarCore
@testable import StellarTransfer

@Sendable func fuzzFiles(_ input: [UInt8]) {
    guard let tree = FileTree(encoded: input) else { return }
    require(tree.encoded == input, "a tree has only one encoding")
    func checkNames(in tree: FileTree) {
        guard case .directory(_, let entries) = tree else { return }
        for entry in entries {
            require(entry.name.pathParts == [entry.name] && entry.name != "..", "a name stays in its directory")
            checkNames(in: entry.tree)
        }
    }
    checkNames(in: tree)
}

@Sendable func fuzzSeeds(_ input: [UInt8]) {
    guard let manifest = SeedManifest(encoded: input) else { return }
    require(manifest.encoded == input, "a manifest has only one encoding")
    for entry in manifest.entries {
        let parts = entry.displayPath.pathParts
        require(
            parts.joined(separator: "/") == entry.displayPath && !parts.contains(".."),
            "a path stays in the volume"
        )
    }
}

/// Uses the input as the layer of a mounted directory, and as a patch for a small one.
@Sendable func fuzzFolder(_ input: [UInt8]) {
    if let layer = FolderLayer(archive: Data(input)) {
        let members: [UInt8] = layer.members.flatMap { [UInt8]($0.headers) + [UInt8]($0.body) }
        require(members + TarFormat.end == input, "a layer's members cover its archive")
        for member in layer.members {
            require(!member.entry.displayPath.pathParts.contains(".."), "a path stays in the directory")
        }
    }
    let top: SeedManifest.Entry = SeedManifest.Entry(path: [], kind: .directory, mode: 0o755)
    let base: FolderBase? = FolderBase(archive: Data(TarFormat.headers(of: top) + TarFormat.end))
    require(base != nil, "an empty directory is a base")
    require(base?.applying(Data(input), expecting: "") == nil, "a patch needs the right digest")
}

/// Uses the input as the archive of an upload by `sctl cp`.
@Sendable func fuzzCopy(_ input: [UInt8]) {
    let top: String = "\(FileManager.default.temporaryDirectory.path)/stellar-fuzz-\(getpid())"
    try? FileManager.default.createDirectory(atPath: "\(top)/in", withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(atPath: top) }
    guard let directory = OpenDirectory(Array("\(top)/in".utf8)) else { return require(false, "the directory opens") }
    var unpacker: TreeUnpacker = TreeUnpacker(as: Array("a".utf8), in: directory, owner: (geteuid(), getegid()))
    do {
        try unpacker.add(Data(input.prefix(input.count / 2)))
        try unpacker.add(Data(input.dropFirst(input.count / 2)))
        try unpacker.add(nil)
    } catch {}
    require((try? FileManager.default.contentsOfDirectory(atPath: top)) == ["in"], "a path stays in the directory")
}
