import Glibc
import StellarCore
import StellarState
import StellarSystem

/// The directory in which Caddy keeps certificates, keys and accounts. It is accessed with the permissions of Caddy's user.
struct CaddyStorage: Sendable {
    /// `<DataDir>/proxy/storage`.
    var directory: String

    /// Whether it has the authority for private names. Caddy makes one when it starts without.
    var hasAuthority: Bool { SharedPlace(SharedPlace.authority).flatMap(date) != nil }

    /// When the files of each place were written, for those that are complete.
    func written() -> [SharedPlace: Int64] {
        var found: [SharedPlace: Int64] = [:]
        func add(_ path: String) {
            guard let place = SharedPlace(path), let date = date(of: place) else { return }
            found[place] = date
        }
        add(SharedPlace.authority)
        for authority in names("acme") {
            for folder in ["users", "challenge_tokens"] {
                for name in names("acme/\(authority)/\(folder)") { add("acme/\(authority)/\(folder)/\(name)") }
            }
        }
        for authority in names("certificates") {
            for host in names("certificates/\(authority)") { add("certificates/\(authority)/\(host)") }
        }
        for host in names("added") { add("added/\(host)") }
        return found
    }

    func names(_ path: String) -> [String] {
        (try? DirectoryOwner.access(directory) { try Disk.names(in: "\($0)/\(path)") }) ?? []
    }

    /// - Parameter path: relative to the storage.
    private func text(of path: String) -> String? {
        DirectoryOwner.access(directory) { ProcFile.read("\($0)/\(path)", limit: Self.maximumBytes) }
    }

    /// Reads a certificate or key by its absolute path: as Caddy's user if it is in the storage, and as root otherwise.
    func readAnyFile(_ path: String) -> String? {
        guard path.hasPrefix("\(directory)/") else { return ProcFile.read(path, limit: Self.maximumBytes) }
        return text(of: String(path.dropFirst(directory.count + 1)))
    }

    /// Runs `body` with a path to the storage, which is created if necessary.
    private func modify(_ body: (String) throws -> Void) throws {
        try Disk.makeDirectory(directory, mode: 0o700)
        guard try DirectoryOwner.access(directory, body) != nil else { throw Disk.failure("open", directory) }
    }

    /// The files of a place, as paths below the storage. Caddy writes them one after the other.
    private func files(of place: SharedPlace) -> [String]? {
        switch place.kind {
        case .authority: return ["root.crt", "root.key"].map { "\(place.path)/\($0)" }
        case .added: return ["\(place.path)/\(AddedCertificates.file)"]
        case .challenge: return [place.path]
        case .account, .certificate:
            let names = names(place.path).filter(SharedPlace.isName)
            return names.count == (place.kind == .account ? 2 : 3) ? names.map { "\(place.path)/\($0)" } : nil
        }
    }

    /// Nil where a file is missing.
    func date(of place: SharedPlace) -> Int64? {
        var latest: Int64?
        for file in files(of: place) ?? [] {
            var status = stat()
            guard stat("\(directory)/\(file)", &status) == 0, status.st_size > 0 else { return nil }
            latest = max(latest ?? 0, Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec))
        }
        return latest
    }

    /// The largest file: a chain of certificates has some thousand bytes.
    static let maximumBytes = 64 << 10

    func read(_ place: SharedPlace) -> SharedFiles? {
        guard let files = files(of: place), let written = date(of: place) else { return nil }
        var texts: [String: String] = [:]
        for file in files {
            guard let text = text(of: file) else { return nil }
            texts[file.pathParts.last ?? ""] = text
        }
        return SharedFiles(written: written, texts: texts)
    }

    /// Replaces the files of a place. Caddy finds the old ones or the new ones.
    func write(_ files: SharedFiles, to place: SharedPlace) throws {
        guard files.texts.keys.allSatisfy(SharedPlace.isName) else { return }
        try modify { try Self.write(files, to: place, in: $0) }
    }

    private static func write(_ files: SharedFiles, to place: SharedPlace, in directory: String) throws {
        let parent = "\(directory)/" + place.path.pathParts.dropLast().joined(separator: "/")
        let name = place.path.pathParts.last ?? ""
        // A hidden folder is no place.
        let (new, old) = ("\(parent)/.new", "\(parent)/.old")
        try Disk.makeDirectory(parent, mode: 0o700)
        for folder in [new, old] { try Disk.removeDirectory(folder) }
        try Disk.makeDirectory(new, mode: 0o700)
        for (name, text) in files.texts {
            try Disk.replace("\(new)/\(name)", with: text, mode: 0o600)
            let (seconds, rest) = files.written.quotientAndRemainder(dividingBy: 1_000_000_000)
            let date = timespec(tv_sec: Int(seconds), tv_nsec: Int(max(rest, 0)))
            utimensat(AT_FDCWD, "\(new)/\(name)", [date, date], 0)
        }
        if place.kind == .challenge {
            rename("\(new)/\(name)", "\(parent)/\(name)")
        } else {
            rename("\(parent)/\(name)", old)
            guard rename(new, "\(parent)/\(name)") == 0 else { throw Disk.failure("write", "\(parent)/\(name)") }
        }
        for folder in [new, old] { try Disk.removeDirectory(folder) }
    }

    /// Removes the file of a challenge.
    func remove(_ place: SharedPlace) { try? modify { unlink("\($0)/\(place.path)") } }

    /// Removes the certificates that the former authority of this node signed.
    func removeOwnCertificates() {
        for host in names("certificates/local") {
            try? modify { try Disk.removeDirectory("\($0)/certificates/local/\(host)") }
        }
    }

    /// Removes the CA for private names and its certificates, unless they are of this generation.
    ///
    /// - Returns: whether a CA was removed.
    func discardAuthority(before generation: String) throws -> Bool {
        let marker = "authority-generation"
        guard text(of: marker) != generation else { return false }
        let hadAuthority = hasAuthority
        try modify { try Disk.removeDirectory("\($0)/\(SharedPlace.authority)") }
        removeOwnCertificates()
        try modify { try Disk.replace("\($0)/\(marker)", with: generation, mode: 0o600, isDurable: true) }
        return hadAuthority
    }

    // MARK: Locks

    /// Caddy orders nothing for a host while there is this file. One that is older than ten seconds does not count.
    private func lockFile(_ host: String) -> String { "locks/issue_cert_\(host).lock" }

    /// Keeps Caddy from ordering a certificate for a host; it waits. It has to be called again within ten seconds.
    func lock(_ host: String, now: Int64) {
        let (file, date) = (lockFile(host), WallClock.rfc3339(now))
        // Caddy's own lock stays: its order is under way.
        if let text = text(of: file), !text.contains(Self.holder) { return }
        let text = #"{"created":"\#(date)","updated":"\#(date)",\#(Self.holder)}"#
        try? modify { directory in
            try Disk.makeDirectory("\(directory)/locks", mode: 0o700)
            try Disk.replace("\(directory)/\(file)", with: text, mode: 0o600)
        }
    }

    func unlock(_ host: String) {
        guard text(of: lockFile(host))?.contains(Self.holder) == true else { return }
        try? modify { unlink("\($0)/\(lockFile(host))") }
    }

    /// In this node's locks, and not in those of Caddy.
    private static let holder = #""holder":"stellar""#
}
