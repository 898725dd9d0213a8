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
