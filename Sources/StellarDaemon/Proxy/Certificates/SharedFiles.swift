import StellarState

/// Files of Caddy's storage that all nodes have. Only together are they of use, so they are one value of the store.
struct SharedFiles: StoredValue {
    /// When the last of them was written, in nanoseconds since 1970.
    var written: Int64
    /// Their texts, by name.
    var texts: [String: String]
}

/// Where such files are below Caddy's storage, as CertMagic names its folders, and so what they are.
struct SharedPlace: Sendable, Hashable, Comparable {
    enum Kind: Sendable, Hashable {
        /// The root certificate of the authority for names that nobody can register, with its key.
        case authority
        /// The account with a public authority (RFC 8555, section 7.1.2).
        case account
        /// What a public authority requests from a host (section 8.3).
        case challenge
        /// Of a host, from a public authority, with its key.
        case certificate
        /// Of a host, from a person, with its key (``AddedCertificates``).
        case added
    }

    let kind: Kind
    /// `certificates/acme-v02.api.letsencrypt.org-directory/www.example.org`: the key in the store.
    let path: String

    static let authority = "pki/authorities/local"

    /// - Returns: nil for what nodes do not share. No path leads out of the storage.
    init?(_ path: String) {
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.allSatisfy(Self.isName) else { return nil }
        switch (parts[0], parts.count) {
        case ("pki", 3) where path == Self.authority: kind = .authority
        case ("acme", 4) where parts[2] == "users": kind = .account
        case ("acme", 4) where parts[2] == "challenge_tokens": kind = .challenge
        // Each node signs those of the common authority itself.
        case ("certificates", 3) where parts[1] != "local": kind = .certificate
        case ("added", 2): kind = .added
        default: return nil
        }
        self.path = path
    }

    /// Whether it is the name of a file, which is not hidden.
    static func isName(_ part: some StringProtocol) -> Bool {
        !part.isEmpty && !part.hasPrefix(".") && part.utf8.count <= 255 && !part.utf8.contains { $0 == 0 || $0 == 0x2f }
    }

    static func < (left: Self, right: Self) -> Bool { left.path < right.path }

    /// Nanoseconds after which nobody needs the files; nil for ever. No public certificate is valid for longer than 398 days.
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

    /// Whether files written at `first` take the place of those written at `second`. People trust an authority, and know an
    /// account: there the older ones stay.
    func prefers(_ first: Int64, to second: Int64) -> Bool {
        switch kind {
        case .authority, .account: first < second
        case .challenge, .certificate, .added: first > second
        }
    }
}

/// What makes Caddy's storage and the store the same.
enum SharingStep: Sendable, Hashable {
    /// Give the files of this node to all.
    case share(SharedPlace)
    /// Take those of the store.
    case take(SharedPlace)
    /// Remove those of the store: nobody needs them any more.
    case forget(SharedPlace)
    /// Remove those of this node.
    case remove(SharedPlace)

    private static let day: Int64 = 86400 * 1_000_000_000

    /// Compares when the files of each place were written, here and in the store. What a clock dated into the future counts as
    /// old: otherwise no renewed certificate would take its place.
    ///
    /// - Parameter now: nanoseconds since 1970.
    static func steps(here: [SharedPlace: Int64], shared: [SharedPlace: Int64], now: Int64) -> [SharingStep] {
        func date(_ written: Int64) -> Int64 { written > now + day ? now - 300 * day : written }
        return Set(here.keys).union(shared.keys).sorted().flatMap { place -> [SharingStep] in
            let (own, common) = (here[place].map(date), shared[place].map(date))
            if [own, common].compactMap({ $0 }).allSatisfy({ place.isExpired($0, now: now) }) {
                // Caddy removes old certificates, but no challenge of another node.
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
