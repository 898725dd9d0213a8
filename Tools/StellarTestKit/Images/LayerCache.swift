import FoundationEssentials
import Glibc

/// Shares a built layer between test processes, in a directory next to the build products.
struct LayerCache {
    /// Increase this when ``ImageBuilder`` packs the same entries differently.
    private static let version = 1
    private let folder: String

    /// Returns nil for a layer that is random, is made of temporary files, or copies no files and is thus cheap to build.
    ///
    /// - Parameter scratch: a path for a temporary file.
    static func of(
        _ entries: [ImageBuilder.Entry],
        compression: ImageBuilder.Compression,
        scratch: String
    ) async throws -> LayerCache? {
        var recipe = "\(version) \(compression)\0"
        var sources: [String] = []
        for entry in entries {
            recipe += "\(entry.path)\0\(entry.mode) \(entry.owner) "
            switch entry.content {
            case .directory: recipe += "directory\0"
            case .text(let text): recipe += "text \(text)\0"
            case .link(let target): recipe += "link \(target)\0"
            case .random: return nil
            case .copy(let source):
                if source.contains("/stellar-test-") { return nil }
                recipe += "copy \(source)\0"
                sources.append(source)
            }
        }
        guard !sources.isEmpty else { return nil }
        recipe += try await ChildProcess.check("find", sources + ["-printf", "%p %s %C@\n"])
        try TemporaryDirectory.write(recipe.utf8, to: scratch)
        defer { unlink(scratch) }
        let digest = try await OCILayout.digest(of: scratch)
        return LayerCache(folder: BuiltProduct.path("layer-cache/\(digest.suffix(64))"))
    }

    /// Copies the layer into `layout`, if it is cached. A link would not do, because tests corrupt blobs.
    func restore(to layout: OCILayout) throws -> ImageBuilder.Layer? {
        guard let data = FileManager.default.contents(atPath: "\(folder)/layer.json") else { return nil }
        let layer = try JSONDecoder().decode(ImageBuilder.Layer.self, from: data)
        let path = layout.path(of: layer.digest)
        unlink(path)
        try FileManager.default.copyItem(atPath: "\(folder)/blob", toPath: path)
        return layer
    }

    /// Adds the layer atomically. If several processes built it, the first one wins.
    func save(_ layer: ImageBuilder.Layer, from layout: OCILayout) throws {
        let draft = "\(folder).\(UInt64.random(in: 0...UInt64.max))"
        try FileManager.default.createDirectory(atPath: draft, withIntermediateDirectories: true)
        defer { TemporaryDirectory.remove(draft) }
        try FileManager.default.copyItem(atPath: layout.path(of: layer.digest), toPath: "\(draft)/blob")
        try TemporaryDirectory.write(JSONEncoder().encode(layer), to: "\(draft)/layer.json")
        _ = rename(draft, folder)
    }
}
