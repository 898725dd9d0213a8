import StellarCore
import StellarPlanning

/// A set of files from Caddy's storage that all nodes share. They are only useful together, so they are stored as one
/// value.
package struct SharedFiles: StoredValue {
    /// The latest modification time, in nanoseconds since 1970.
    var written: Int64
    /// The file contents, keyed by file name.
    package var texts: [String: String]
}

/// The location of a set of shared files in Caddy's storage. CertMagic's directory layout determines their kind.
package struct SharedStoragePath: Sendable, Hashable, Comparable {
    package enum Kind: Sendable, Hashable {
        /// The root certificate and key of the CA for private names.
        case authority
        /// The account with a public CA (RFC 8555, section 7.1.2).
        case account
        /// An HTTP challenge from a public CA (RFC 8555, section 8.3).
        case challenge
        /// A certificate from a public CA, with its key.
        case certificate
        /// An uploaded certificate, with its key (``UploadedCertificates``).
        case added
    }

    package let kind: Kind
    /// The relative path, which is also the store key:
    /// `certificates/acme-v02.api.letsencrypt.org-directory/www.example.org`.
    package let path: String

    /// The last component of the path. For a certificate, it is the host name.
    var name: String { path.pathParts.last ?? "" }

    package static let authority = "pki/authorities/local"

    /// - Returns: nil if the path is not shared between nodes, or would escape the storage.
    init?(_ path: String) {
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.allSatisfy(Self.isName) else { return nil }
        switch (parts[0], parts.count) {
        case ("pki", 3) where path == Self.authority: kind = .authority
        case ("acme", 4) where parts[2] == "users": kind = .account
        case ("acme", 4) where parts[2] == "challenge_tokens": kind = .challenge
        // Certificates from the private CA are not shared, because each node signs its own.
        case ("certificates", 3) where parts[1] != "local": kind = .certificate
        case ("added", 2): kind = .added
        default: return nil
        }
        self.path = path
    }

    /// For a challenge from Let's Encrypt's staging CA, the place where Caddy looks for other nodes' challenges.
    ///
    /// Caddy retries a failed order there first, which spares the rate limits, but reads only the production CA's challenges.
    var withoutStaging: SharedStoragePath? {
        let staging = "acme/acme-staging-v02.api.letsencrypt.org-directory/"
        guard kind == .challenge, path.hasPrefix(staging) else { return nil }
        return SharedStoragePath("acme/\(ACMEAuthority().folder)/\(path.dropFirst(staging.count))")
    }

    /// Whether `part` is a valid file name that is not hidden.
    static func isName(_ part: some StringProtocol) -> Bool {
        !part.isEmpty && !part.hasPrefix(".") && part.utf8.count <= 255 && !part.utf8.contains { $0 == 0 || $0 == 0x2f }
    }

    package static func < (left: Self, right: Self) -> Bool { left.path < right.path }

    /// The number of nanoseconds until the files expire; nil if they never do. Public certificates are valid for at
    /// most 398 days.
    private var lifetime: Int64? {
        switch kind {
        case .authority, .account, .added: nil
        case .challenge: 3600 * 1_000_000_000
        case .certificate: 400 * 86400 * 1_000_000_000
        }
    }

    func isExpired(_ written: Int64, now: Int64) -> Bool {
        lifetime.map { now.subtractingReportingOverflow(written).partialValue > $0 } ?? false
    }

    /// Whether files written at `first` replace files written at `second`. For a CA or an account the older files win,
    /// because users already rely on them.
    func prefers(_ first: Int64, to second: Int64) -> Bool {
        switch kind {
        case .authority, .account: first < second
        case .challenge, .certificate, .added: first > second
        }
    }
}

/// One step in synchronizing Caddy's storage with the store.
enum SharingStep: Sendable, Hashable {
    /// Copy this node's files to the store.
    case share(SharedStoragePath)
    /// Copy the files from the store to this node.
    case take(SharedStoragePath)
    /// Delete expired files from the store.
    case forget(SharedStoragePath)
    /// Delete the files from this node.
    case remove(SharedStoragePath)

    private static let day: Int64 = 86400 * 1_000_000_000

    /// Returns the steps to take, by comparing local and stored modification times. A time in the future is treated as
    /// old, because otherwise no renewed certificate could replace that file.
    ///
    /// - Parameter now: nanoseconds since 1970.
    static func steps(here: [SharedStoragePath: Int64], shared: [SharedStoragePath: Int64], now: Int64) -> [SharingStep]
    {
        func date(_ written: Int64) -> Int64 { written > now + day ? now - 300 * day : written }
        return Set(here.keys).union(shared.keys).sorted().flatMap { place -> [SharingStep] in
            let (own, common) = (here[place].map(date), shared[place].map(date))
            if [own, common].compactMap({ $0 }).allSatisfy({ place.isExpired($0, now: now) }) {
                // Caddy removes old certificates itself, but not other nodes' challenges.
                let left: [SharingStep] = own != nil && place.kind == .challenge ? [.remove(place)] : []
                return common == nil ? left : left + [.forget(place)]
            }
            switch (own, common) {
            case (let own?, let common?):
                if own == common { return [] }
                return [place.prefers(own, to: common) ? .share(place) : .take(place)]
            case (_?, nil): return [.share(place)]
            case (nil, _?): return [.take(place)]
            case (nil, nil): return []
            }
        }
    }
}
