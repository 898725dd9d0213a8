import StellarCore

/// Operations on paths that do not look at the file system.
package enum LexicalPath {
    /// Resolves `path` against an absolute directory, and removes `.`, `..` and extra slashes.
    package static func absolute(_ path: String, in directory: String) -> String {
        var components: [String] = []
        for component in (path.isAbsolutePath ? path : directory + "/" + path).pathParts {
            if component == ".." { _ = components.popLast() } else { components.append(component) }
        }
        return "/" + components.joined(separator: "/")
    }

    /// Whether a build context or an included file is a URL or a Git address, and not a local path.
    package static func isRemote(_ path: String) -> Bool {
        ["http://", "https://", "git://", "ssh://", "oci://", "git@"].contains(where: path.hasPrefix)
    }

    static func parent(of path: String) -> String {
        absolute("..", in: path)
    }

    /// The way from `directory` to `path`, which are both absolute. It starts with `./` or `../`.
    static func relative(_ path: String, to directory: String) -> String {
        let target = path.split(separator: "/")
        let start = directory.split(separator: "/")
        let shared = zip(target, start).prefix { $0 == $1 }.count
        let prefix = shared == start.count ? "./" : String(repeating: "../", count: start.count - shared)
        return prefix + target[shared...].joined(separator: "/")
    }
}
