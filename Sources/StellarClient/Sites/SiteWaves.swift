/// Chooses the sites that get a release next: one, then a quarter, then the rest, and then those that are offline.
///
/// Until a site has passed, each one must finish before the next begins. After that, a wave begins as soon as the sites of
/// the earlier ones are live, so that it overlaps their watches.
struct SiteWaves {
    /// The outcome of trying the release at one site.
    enum Verdict {
        case passed, failed
        /// The site was cut off before it had finished.
        case unknown
        /// Nothing runs there, or the release does not concern the site.
        case untested
    }

    /// The state of a site that has begun, and has no verdict yet.
    enum Phase {
        case updating
        /// The site serves the release, and watches it.
        case live
        /// A replica has failed. The verdict follows only after the rollback.
        case failing
    }

    enum Step: Equatable {
        /// Update this site.
        case begin(String, isOnline: Bool)
        /// Find the sites that are online, and call ``SiteWaves/chooseWave(online:)``.
        case chooseWave
        /// Ask again when a site has a new phase or a verdict.
        case wait
        /// Start no further site, and wait for the sites that are still updating.
        case end
    }

    /// The most sites that fetch images and replace replicas at once. They share the uplink of the nodes with the images.
    private static let maximumUpdating: Int = 8
    /// The most sites without a verdict. Each holds a call open, and a connection has room for 128.
    private static let maximumUnfinished: Int = 64

    /// The sites that have not begun, in order.
    private(set) var remaining: [String]
    private let quarter: Int
    /// The sites of the current wave that have not begun; nil if no wave could be chosen, given the verdicts so far.
    private var wave: [String]? = []
    private var online: Set<String> = []
    private var unfinished: [String: Phase] = [:]
    private var verdicts: [Verdict] = []
    private var isOver: Bool = false

    init(_ sites: [String]) {
        remaining = sites
        quarter = (sites.count + 3) / 4
    }

    private var passed: Int { verdicts.count { $0 == .passed } }
    private var lost: Int { verdicts.count { $0 == .unknown } }
    /// Whether the release itself may be what takes the sites offline.
    private var isLosingSites: Bool { lost >= 2 && lost > passed }

    mutating func record(_ phase: Phase, of site: String) { unfinished[site] = phase }

    mutating func record(_ verdict: Verdict, of site: String) {
        unfinished[site] = nil
        verdicts.append(verdict)
    }

    mutating func next() -> Step {
        guard !isOver, !remaining.isEmpty, !verdicts.contains(.failed) else { return .end }
        guard !unfinished.values.contains(.failing) else { return .wait }
        let updating: Int = unfinished.values.count { $0 == .updating }
        guard let site = wave?.first else {
            return unfinished.isEmpty || wave != nil && updating == 0 && passed > 0 ? .chooseWave : .wait
        }
        if online.contains(site), isLosingSites { return unfinished.isEmpty ? .end : .wait }
        guard updating < Self.maximumUpdating, unfinished.count < Self.maximumUnfinished else { return .wait }
        wave?.removeFirst()
        remaining.removeAll { $0 == site }
        unfinished[site] = .updating
        return .begin(site, isOnline: online.contains(site))
    }

    mutating func chooseWave(online: Set<String>) {
        self.online = online
        let sites: [String] = nextWave
        wave = sites.isEmpty ? nil : sites
        isOver = sites.isEmpty && unfinished.isEmpty
    }

    private var nextWave: [String] {
        guard !isLosingSites else { return [] }
        let reachable: [String] = remaining.filter(online.contains)
        // Nothing can take a release back from a site that has fetched it and gone offline again.
        if reachable.isEmpty { return !unfinished.isEmpty || passed == 0 && lost > 0 ? [] : remaining }
        let serving: Int = passed + unfinished.values.count { $0 == .live }
        return Array(reachable.prefix(serving == 0 ? 1 : serving == 1 ? quarter : .max))
    }
}
