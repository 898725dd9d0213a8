import Glibc
import StellarCore
import StellarState
import StellarSystem

/// The directory in which Caddy keeps certificates, keys and accounts. It is accessed with the permissions of Caddy's user.
package struct CaddyStorage: Sendable {
    /// `<DataDir>/proxy/storage`.
    package var directory: String

    /// Whether the storage contains the CA for private names. Caddy creates one at startup if it is missing.
    var hasAuthority: Bool { SharedStoragePath(SharedStoragePath.authority).flatMap(date) != nil }

    /// Returns the modification time of each complete set of shared files.
    func written() -> [SharedStoragePath: Int64] {
        var found: [SharedStoragePath: Int64] = [:]
        func add(_ path: String) {
            guard let place = SharedStoragePath(path), let date = date(of: place) else { return }
            found[place] = date
        }
        add(SharedStoragePath.authority)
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

    package func names(_ path: String) -> [String] {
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

    /// Returns the paths of a place's files, relative to the storage. Caddy writes them one at a time.
    private func files(of place: SharedStoragePath) -> [String]? {
        switch place.kind {
        case .authority: return ["root.crt", "root.key"].map { "\(place.path)/\($0)" }
        case .added: return ["\(place.path)/\(UploadedCertificates.file)"]
        case .challenge: return [place.path]
        case .account, .certificate:
            let names = names(place.path).filter(SharedStoragePath.isName)
            // A name without an extension is the temporary file of a write in progress.
            guard names.count == (place.kind == .account ? 2 : 3), names.allSatisfy({ $0.contains(".") }) else {
                return nil
            }
            return names.map { "\(place.path)/\($0)" }
        }
    }

    /// Returns the latest modification time of a place's files, or nil if one is missing.
    func date(of place: SharedStoragePath) -> Int64? {
        var latest: Int64?
        for file in files(of: place) ?? [] {
            var status = stat()
            guard stat("\(directory)/\(file)", &status) == 0, status.st_size > 0 else { return nil }
            latest = max(latest ?? 0, Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec))
        }
        return latest
    }

    /// The maximum file size. A certificate chain takes a few kilobytes.
    package static let maximumBytes = 64 << 10

    package func read(_ place: SharedStoragePath) -> SharedFiles? {
        guard let files = files(of: place), let written = date(of: place) else { return nil }
        var texts: [String: String] = [:]
        for file in files {
            guard let text = text(of: file) else { return nil }
            texts[file.pathParts.last ?? ""] = text
        }
        return SharedFiles(written: written, texts: texts)
    }

    /// Replaces the files of a place, so that Caddy never sees a mix of old and new files.
    ///
    /// - Parameter isWanted: Asked at the last moment, because Caddy may change the files while the new ones are written.
    /// - Returns: Whether the files were replaced.
    @discardableResult
    package func write(
        _ files: SharedFiles,
        to place: SharedStoragePath,
        if isWanted: () -> Bool = { true }
    ) throws -> Bool {
        guard files.texts.keys.allSatisfy(SharedStoragePath.isName) else { return false }
        let parent = place.path.pathParts.dropLast().joined(separator: "/")
        // Hidden directories are never shared.
        let (new, old) = ("\(parent)/.new", "\(parent)/.old")
        func removeLeftovers(in directory: String) throws {
            for folder in [new, old] { try Disk.removeDirectory("\(directory)/\(folder)") }
        }
        try modify { directory in
            try Disk.makeDirectory("\(directory)/\(parent)", mode: 0o700)
            try removeLeftovers(in: directory)
            try Self.write(files, into: "\(directory)/\(new)")
        }
        guard isWanted() else {
            try modify(removeLeftovers)
            return false
        }
        try modify { directory in
            let target = "\(directory)/\(place.path)"
            if place.kind == .challenge {
                rename("\(directory)/\(new)/\(place.name)", target)
            } else {
                rename(target, "\(directory)/\(old)")
                guard rename("\(directory)/\(new)", target) == 0 else { throw Disk.failure("write", target) }
            }
            try removeLeftovers(in: directory)
        }
        return true
    }

    private static func write(_ files: SharedFiles, into folder: String) throws {
        try Disk.makeDirectory(folder, mode: 0o700)
        let (seconds, rest) = files.written.quotientAndRemainder(dividingBy: 1_000_000_000)
        let date = timespec(tv_sec: Int(seconds), tv_nsec: Int(max(rest, 0)))
        for (name, text) in files.texts {
            try Disk.replace("\(folder)/\(name)", with: text, mode: 0o600)
            utimensat(AT_FDCWD, "\(folder)/\(name)", [date, date], 0)
        }
    }

    /// Removes an ACME challenge file.
    package func remove(_ place: SharedStoragePath) { try? modify { unlink("\($0)/\(place.path)") } }

    /// Removes the certificates that this node's previous CA signed.
    func removeOwnCertificates() { removeOwnCertificates(of: internalHosts) }

    /// The hosts that have a certificate from the CA for private names.
    var internalHosts: Set<String> { Set(names("certificates/local")) }

    func removeOwnCertificates(of hosts: Set<String>) {
        for host in hosts {
            try? modify { try Disk.removeDirectory("\($0)/certificates/local/\(host)") }
        }
    }

    private static let generationMarker: String = "authority-generation"

    /// Whether the storage has a CA for private names that does not belong to this generation.
    func hasAuthority(before generation: String) -> Bool {
        hasAuthority && text(of: Self.generationMarker) != generation
    }

    /// Removes the CA for private names and its certificates, unless they belong to this generation.
    ///
    /// - Returns: whether a CA was removed.
    func discardAuthority(before generation: String) throws -> Bool {
        let marker: String = Self.generationMarker
        guard text(of: marker) != generation else { return false }
        let hadAuthority = hasAuthority
        try modify { try Disk.removeDirectory("\($0)/\(SharedStoragePath.authority)") }
        removeOwnCertificates()
        try modify { try Disk.replace("\($0)/\(marker)", with: generation, mode: 0o600, isDurable: true) }
        return hadAuthority
    }

    // MARK: Locks

    /// Caddy does not order a certificate for a host name while this file exists. It ignores a lock older than ten
    /// seconds.
    private func lockFile(_ host: String) -> String { "locks/issue_cert_\(host).lock" }

    /// Caddy refreshes its lock every five seconds, so one of this age is left from a crash.
    private static let staleLockSeconds: Int64 = 60

    /// Whether Caddy holds the lock, as it does until it has saved the certificate.
    func isOrdering(_ host: String, now: Int64) -> Bool {
        var status = stat()
        guard stat("\(directory)/\(lockFile(host))", &status) == 0 else { return false }
        return now - Int64(status.st_mtim.tv_sec) < Self.staleLockSeconds && !isOwnLock(lockFile(host))
    }

    private func isOwnLock(_ file: String) -> Bool { text(of: file)?.contains(Self.marker) == true }

    /// Makes Caddy wait instead of ordering a certificate for a host name. Call this again within ten seconds to keep
    /// the lock.
    func lock(_ host: String, now: Int64) {
        guard !isOrdering(host, now: now) else { return }
        let (file, date) = (lockFile(host), WallClock.rfc3339(now))
        let text = #"{\#(Self.marker),"updated":"\#(date)"}"#
        try? modify { directory in
            try Disk.makeDirectory("\(directory)/locks", mode: 0o700)
            try Disk.replace("\(directory)/\(file)", with: text, mode: 0o600)
        }
    }

    /// Removes Stellar's other locks. They may never expire, because Caddy keeps refreshing a lock that appears just after it has
    /// released its own.
    func unlock(except hosts: Set<String>) {
        let kept = Set(hosts.map(lockFile))
        for file in names("locks").map({ "locks/\($0)" }) where !kept.contains(file) {
            if isOwnLock(file) { try? modify { unlink("\($0)/\(file)") } }
        }
    }

    /// Distinguishes Stellar's locks from Caddy's. Caddy drops unknown fields when it refreshes a lock, but keeps this one.
    private static let marker = #""created":"2000-01-01T00:00:00Z""#
}
