import Glibc
import StellarCore
import SystemPackage

/// Lists the files of one volume or host path, without following links. All methods block.
struct VolumeWalk {
    enum Source {
        /// The directory with a volume's `data` and `seeds`.
        case volume(home: String)
        /// Becomes `data`. A single file becomes its only entry.
        case host(HostTree)
    }

    /// A position in the tree.
    struct Place {
        /// See ``FileList/Entry/pathHash``.
        var hash: Int = 1
        var depth: Int = 0
        /// The length of the path, in bytes.
        var length: Int = 0
        /// Whether the directory's entries or attributes have changed.
        var isChanged: Bool = false
        /// Whether the first pass may have missed it, because it or a directory above it was renamed.
        var isMoved: Bool = false

        static let data: Place = Place(hash: 0, depth: 1)

        /// Returns nil for the files beside `data` and `seeds`.
        func child(_ name: InodeHandle.Name) -> Place? {
            if depth == 0, strcmp(name, "data") == 0 { return .data }
            if depth == 0, strcmp(name, "seeds") != 0 { return nil }
            let hash: Int = name.dropLast().withUnsafeBytes { FileList.hash(self.hash, ArraySlice($0)) }
            return Place(hash: hash, depth: depth + 1, length: length + name.count, isMoved: isMoved)
        }
    }

    /// Gets an entry's directory, name, status and place. A directory comes before its entries.
    typealias Visitor = (InodeHandle, InodeHandle.Name, stat, Place) throws -> Void

    /// Each level takes stack space and three descriptors.
    static let maximumDepth: Int = 300

    private let source: Source
    /// The only entry of `data`, if the source is a single file.
    private var onlyFile: InodeHandle.Name?
    /// The path hashes of the files to ignore, and of the directories to treat as empty.
    private let excluded: Set<Int>
    let cancellation: CancellationFlag

    init(of source: Source, excluding paths: [String] = [], cancellation: CancellationFlag) {
        self.source = source
        excluded = Set(paths.map { FileList.hash(ofPath: ArraySlice($0.utf8)) })
        self.cancellation = cancellation
        if case .host(let host) = source { onlyFile = host.fileName.map { Array($0.utf8CString) } }
    }

    /// Whether the top directory is itself a part of the source.
    var includesTop: Bool {
        if case .host = source { onlyFile == nil } else { false }
    }

    /// Opens the top directory anew, for its current status.
    func openTop() throws -> (InodeHandle, Place) {
        switch source {
        case .volume(let home): (try InodeHandle(home), Place())
        case .host(let host): (try InodeHandle(".", in: host.directory), Place.data)
        }
    }

    /// Visits the whole source.
    ///
    /// - Parameter missed: is called for a directory that is deleted or replaced before it can be opened.
    func run(visit: Visitor, missed: () throws -> Void = {}) throws {
        let (top, place): (InodeHandle, Place) = try openTop()
        if includesTop { try visit(top, Array(".".utf8CString), top.status, place) }
        try run(in: top, at: place, visit: visit, missed: missed)
    }

    /// Visits everything below a directory of the source, or of a tree with the same shape.
    func run(in parent: InodeHandle, at place: Place = Place(), visit: Visitor, missed: () throws -> Void = {}) throws {
        try parent.forEachEntry { name, status in
            guard let place = try included(name, status: status, in: place) else { return }
            try visit(parent, name, status, place)
            guard status.kind == S_IFDIR else { return }
            guard let child = try parent.entry(name, listedAs: status) else { return try missed() }
            try run(in: child, at: place, visit: visit, missed: missed)
        }
    }

    /// The place of a directory's entry; nil if it is left out.
    ///
    /// - Throws: if the walk is cancelled, or the path is too long.
    func included(_ name: InodeHandle.Name, status: stat, in parent: Place) throws -> Place? {
        if let onlyFile, parent.depth > 0, name != onlyFile || status.kind != S_IFREG { return nil }
        guard !excluded.contains(parent.hash), let child = parent.child(name) else { return nil }
        if status.kind != S_IFDIR, excluded.contains(child.hash) { return nil }
        try cancellation.check()
        guard child.length < PATH_MAX, child.depth <= Self.maximumDepth else {
            throw StellarError(
                .failedPrecondition,
                "a path is longer than \(PATH_MAX) bytes or \(Self.maximumDepth) directories; shorten or delete it"
            )
        }
        return child
    }
}
