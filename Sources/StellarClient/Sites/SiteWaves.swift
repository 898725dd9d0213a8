/// Chooses the sites that get a release next: one, then a quarter, then the rest, and then those that are offline.
struct SiteWaves {
    /// The outcome of trying the release at one site.
    enum Verdict {
        case passed, failed
        /// The site was cut off before it had finished.
        case unknown
        /// Nothing runs there, or the release does not concern the site.
        case untested
    }

    /// The sites that have not got the release, in order.
    private(set) var remaining: [String]
    private let quarter: Int
    private var verdicts: [Verdict] = []

    init(_ sites: [String]) {
        remaining = sites
        quarter = (sites.count + 3) / 4
    }

    mutating func record(_ verdict: Verdict, of site: String) {
        remaining.removeAll { $0 == site }
        verdicts.append(verdict)
    }

    /// The next wave; empty if the deploy is over.
    func next(online: Set<String>) -> [String] {
        let (passed, lost) = (verdicts.count { $0 == .passed }, verdicts.count { $0 == .unknown })
        // The release itself may be what takes the sites offline.
        guard !verdicts.contains(.failed), lost < 2 || passed >= lost else { return [] }
        let reachable = remaining.filter(online.contains)
        // Nothing can take a release back from a site that has fetched it and gone offline again.
        if reachable.isEmpty { return passed == 0 && lost > 0 ? [] : remaining }
        return Array(reachable.prefix(passed == 0 ? 1 : passed == 1 ? quarter : .max))
    }
}
