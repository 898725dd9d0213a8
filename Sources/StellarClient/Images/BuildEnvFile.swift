import StellarCore
import StellarPlatform

/// An environment's file of variables that a build gets as `.env`.
///
/// No builder can rename a file of its context, and the user's own `.env` must stay as it is. So the build gets a copy of the context.
struct BuildEnvFile: Sendable {
    /// The real path of the environment's file.
    var source: String
    /// The path of `.env` in the context.
    var path: String
    var ignored: IgnoreFile

    /// Copies a context with this file in it, and returns the copy's path. Blocking.
    func copy(_ context: String, to target: String) throws -> String {
        do {
            try copy(directory: "", of: context, to: target)
            try FileManager.default.copyItem(atPath: source, toPath: "\(target)/\(path)")
        } catch {
            let advice: String = "add what the build does not need to .dockerignore"
            throw StellarError(.failedPrecondition, "cannot copy \(context) to give it a .env (\(error)); \(advice)")
        }
        return target
    }

    /// - Parameter directory: A relative path that is empty or ends in a slash.
    private func copy(directory: String, of context: String, to target: String) throws {
        try FileManager.default.createDirectory(atPath: "\(target)/\(directory)", withIntermediateDirectories: false)
        var status: stat = stat()
        for name in try FileManager.default.contentsOfDirectory(atPath: "\(context)/\(directory)") {
            let inner: String = directory + name
            guard inner != path, name == ".dockerignore" || !ignored.surelyExcludes(inner),
                lstat("\(context)/\(inner)", &status) == 0
            else { continue }
            switch status.st_mode & S_IFMT {
            case S_IFDIR:
                try copy(directory: "\(inner)/", of: context, to: target)
                chmod("\(target)/\(inner)", status.st_mode & 0o777 | 0o700)
            case S_IFREG, S_IFLNK:
                try FileManager.default.copyItem(atPath: "\(context)/\(inner)", toPath: "\(target)/\(inner)")
            default: break
            }
        }
    }
}

/// The plain patterns of a `.dockerignore` (https://docs.docker.com/build/concepts/context/). The builder applies all of them.
struct IgnoreFile: Sendable {
    private var patterns: [String] = []
    private var exceptions: [String] = []

    /// Reads the first of the files that exists. Blocking.
    init(firstOf paths: [String]) {
        let bytes: [UInt8] = paths.lazy.compactMap { try? FileBytes.read($0, limit: AppFile.maximumSize) }.first ?? []
        for line in String(decoding: TextFile(bytes).bytes, as: UTF8.self).split(separator: "\n")
        where !line.hasPrefix("#") {
            let pattern: String = String(line.trimmingPrefix("!")).pathParts.filter { $0 != "." }.joined(separator: "/")
            if line.hasPrefix("!") { exceptions.append(pattern) } else { patterns.append(pattern) }
        }
    }

    /// Whether the builder gets nothing at or below a relative path.
    func surelyExcludes(_ path: String) -> Bool {
        let (top, name): (String, String) = (path.pathParts.first ?? "", path.pathParts.last ?? "")
        let isMatched: Bool = patterns.contains { pattern in
            fnmatch(pattern, path, FNM_PATHNAME) == 0
                || pattern.hasPrefix("**/") && fnmatch(String(pattern.dropFirst(3)), name, 0) == 0
        }
        return isMatched && !exceptions.contains { fnmatch($0.pathParts.first ?? "", top, 0) == 0 }
    }
}
