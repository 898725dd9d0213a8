#if Libraries
import StellarCore
import StellarPlatform
import StellarTransfer
import SystemPackage

/// Reads the `source` of each entry of `files` in an app's document, and replaces it with the `digest` of its content.
struct FileUploads {
    /// The content for the request's `files`.
    private(set) var uploads: [Data] = []
    private(set) var errors: [Diagnostic] = []

    private let directory: String
    private let reader: ProjectReader
    private let keepsLinks: Bool
    /// The digest of each source that has been read, by absolute path.
    private var digests: [String: String] = [:]

    /// Resolves the files in `document`. Malformed entries are left for the decoder to report.
    ///
    /// - Parameter directory: The absolute path of the project directory.
    /// - Parameter keepsLinks: Whether the links inside a directory stay links, as in a mount, instead of becoming copies.
    init(resolving document: inout JSONNode, in directory: String, reader: ProjectReader, keepsLinks: Bool) {
        self.keepsLinks = keepsLinks
        self.directory = directory
        self.reader = reader
        document.updateElements(of: "services") { service in
            service.updateElements(of: "files") { resolve(&$0) }
        }
    }

    private mutating func resolve(_ file: inout JSONNode) {
        guard case .object(var members)? = ServiceFile.longForm(of: file)?.value,
            !members.contains(where: { ["content", "digest"].contains($0.name.lowercased()) }),
            let index = members.firstIndex(where: { $0.name.lowercased() == "source" }),
            case .string(let source) = members[index].node.value, !source.isEmpty, !source.utf8.contains(0)
        else { return }
        do {
            members[index].node.value = .string(try digest(of: source))
            members[index].name = "digest"
            file.value = .object(members)
        } catch {
            errors.append(Diagnostic(.error, "", at: members[index].node.offset, error.message))
        }
    }

    private mutating func digest(of source: String) throws(TreeReader.Problem) -> String {
        let path = LexicalPath.absolute(source, in: directory)
        if let digest = digests[path] { return digest }
        var reader: TreeReader = TreeReader(
            source: source,
            project: reader,
            keepsLinks: keepsLinks,
            localNames: LocalNames(in: path.realPath ?? path),
            modes: GitModes(at: path.realPath ?? path)
        )
        let bytes = try reader.tree(at: path, shownAs: source).encoded
        let digest = "sha256:" + Digest.sha256(bytes).hexadecimal
        if !digests.values.contains(digest) {
            guard uploads.reduce(bytes.count, { $0 + $1.count }) <= FileTree.maximumSizePerApp else {
                throw .overLimit("with \(source), the app has more than \(FileTree.maximumSizePerApp / 1_000_000) MB")
            }
            uploads.append(Data(bytes))
        }
        digests[path] = digest
        return digest
    }
}

/// Reads one source.
private struct TreeReader {
    struct Problem: Error {
        var message: String

        static func overLimit(_ text: String) -> Self {
            Self(
                message: "\(text), the limit for deployed files; put the files into the image, or use a volume and "
                    + "fill it with \(Remedy("volumes", "import"))"
            )
        }

        static func unreadable(_ name: String, reason: String = Errno(rawValue: errno).description) -> Self {
            Self(message: "cannot read \(name): \(reason)")
        }
    }

    /// The source as the user wrote it.
    let source: String
    let project: ProjectReader
    let keepsLinks: Bool
    let localNames: LocalNames
    let modes: GitModes
    var size = 0
    var entryCount = 0

    private func realPath(_ path: String, shownAs name: String) throws(Problem) -> String {
        do { return try project.resolve(path) } catch { throw .unreadable(name, reason: error.description) }
    }

    /// - Parameter parents: The real paths of the directories that are being read.
    mutating func tree(at path: String, shownAs name: String, parents: [String] = []) throws(Problem) -> FileTree {
        if keepsLinks, !parents.isEmpty, let target = try? FileManager.default.destinationOfSymbolicLink(atPath: path) {
            try addSize(FileTree.link(target: target).encoded.count)
            return .link(target: target)
        }
        let path = try realPath(path, shownAs: name)
        guard !parents.contains(path) else { throw .unreadable(name, reason: "its symbolic links form a loop") }
        guard parents.count <= FileTree.maximumDepth else {
            throw .overLimit("\(source) has more than \(FileTree.maximumDepth) levels")
        }
        var status = stat()
        guard stat(path, &status) == 0 else { throw .unreadable(name) }
        // The files are read-only, and the write permissions of others depend on the checkout's umask.
        let mode: UInt16 = modes.mode(of: Array(path.utf8), status) & 0o755
        try addSize(FileTree.file(mode: mode, bytes: []).encoded.count)
        if status.st_mode & S_IFMT == S_IFREG {
            try addSize(Int(status.st_size))
            do {
                return .file(mode: mode, bytes: try FileBytes.read(path, limit: Int(status.st_size)))
            } catch {
                throw .unreadable(name, reason: error.description)
            }
        }
        guard status.st_mode & S_IFMT == S_IFDIR else {
            throw .unreadable(name, reason: "it is not a regular file or a directory")
        }
        guard let listed = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            throw .unreadable(name, reason: "the directory cannot be listed")
        }
        let parent = Array(name.utf8.dropFirst(source.utf8.count + 1))
        let names = localNames.deployed(listed.map { Array($0.utf8) }, in: parent).map {
            String(decoding: $0, as: UTF8.self)
        }
        entryCount += names.count
        guard entryCount <= FileTree.maximumEntries else {
            throw .overLimit("\(source) has more than \(FileTree.maximumEntries) entries")
        }
        var entries: [FileTree.Entry] = []
        for child in names.sorted() {
            try addSize(1 + child.utf8.count)
            let tree = try tree(at: "\(path)/\(child)", shownAs: "\(name)/\(child)", parents: parents + [path])
            entries.append(FileTree.Entry(name: child, tree: tree))
        }
        return .directory(mode: mode, entries: entries)
    }

    /// Counts bytes of the encoded tree.
    private mutating func addSize(_ bytes: Int) throws(Problem) {
        guard bytes <= FileTree.maximumSize - size else {
            throw .overLimit("\(source) has more than \(FileTree.maximumSize / 1_000_000) MB")
        }
        size += bytes
    }
}

extension JSONNode {
    /// Changes each element of the list `name`, if this is an object that has such a list.
    fileprivate mutating func updateElements(of name: String, _ update: (inout JSONNode) -> Void) {
        guard case .object(var members) = value,
            let member = members.firstIndex(where: { $0.name.lowercased() == name }),
            case .array(var elements) = members[member].node.value
        else { return }
        for index in elements.indices { update(&elements[index]) }
        members[member].node.value = .array(elements)
        value = .object(members)
    }
}
#endif
