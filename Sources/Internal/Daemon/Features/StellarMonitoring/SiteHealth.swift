import StellarCore
import StellarState

/// Judges one app by the responses that this node's proxy has sent for it. It does no I/O.
///
/// A site is failing while most of its visits, to most of the pages visited, get a server error. The second condition excuses
/// one broken URL, unless that is the home page. A *visit* is a request for the home page or for a page that has worked before,
/// which excludes scanners. Paths that differ only in their ids are one page.
struct SiteHealth: Sendable {
    private struct Tally {
        var requests = 0
        var errors = 0

        var mostlyFails: Bool { errors * 2 > requests }

        mutating func add(_ other: Tally) {
            requests += other.requests
            errors += other.errors
        }
    }

    /// The requests between two calls of ``update(now:)``.
    private struct Sample {
        /// When the sample ended, in seconds since 1970.
        var time: Int64 = 0
        var total = Tally()
        /// By ``page(at:)``.
        var pages: [Int: Tally] = [:]
    }

    /// The most pages to remember, and to tell apart in one sample.
    private static let maximumPages = 1000
    /// The verdict rests on the latest minute, or on as much of `ServerErrors.period` as it takes to find this many visits.
    private static let minimumVisits = 3
    private static let windowSeconds: Int64 = 60
    /// Errors must go on for this long. An alert waits for another `AlertTracker.delay`.
    private static let minimumSeconds: Int64 = 30
    private static let homePage = page(at: "/")

    private var working: Set<Int> = []
    private var current = Sample()
    /// Newest first.
    private var samples: [Sample] = []
    private var failingSince: Int64?

    /// - Parameter path: Without the query; empty if it is not known.
    mutating func add(path: String, status: Int, count: Int = 1) {
        // The proxy redirects to HTTPS with this status, which says nothing about the app.
        guard status != 308 else { return }
        let tally = Tally(requests: count, errors: status >= 500 ? count : 0)
        let page = Self.page(at: path)
        current.total.add(tally)
        // Many apps redirect any path to their login page.
        let works = (200..<300).contains(status) || status == 304
        if works, !path.isEmpty, working.insert(page).inserted, working.count > Self.maximumPages {
            working.remove(working.first { $0 != Self.homePage } ?? page)
        }
        if current.pages.count < Self.maximumPages || isKnown(page) { current.pages[page, default: Tally()].add(tally) }
    }

    /// A hash of a path, in which every segment with a digit counts as the same.
    private static func page(at path: String) -> Int {
        var hasher = Hasher()
        for segment in path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false) {
            let isID = segment.contains { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
            hasher.combine(isID ? "0" : Substring(segment))
        }
        return hasher.finalize()
    }

    private func isKnown(_ page: Int) -> Bool { page == Self.homePage || working.contains(page) }

    /// Ends a sample, and returns the state of the site.
    ///
    /// - Parameter now: Seconds since 1970.
    /// - Parameter worksElsewhere: Whether another node serves the site. That decides if this node has no visitors any more.
    mutating func update(now: Int64, worksElsewhere: Bool = false) -> ServerErrors {
        current.time = now
        samples.insert(exchange(&current, with: Sample()), at: 0)
        samples.removeAll { !(0..<ServerErrors.period.components.seconds).contains(now - $0.time) }
        judge(now: now)
        var result = ServerErrors()
        result.requests = UInt32(clamping: samples.reduce(0) { $0 + $1.total.requests })
        result.errors = UInt32(clamping: samples.reduce(0) { $0 + $1.total.errors })
        if result.requests == 0, worksElsewhere { failingSince = nil }
        result.failingSince = failingSince
        return result
    }

    private mutating func judge(now: Int64) {
        // Just after the daemon's start, no page is known to work. Visitors repeat their requests, unlike a scanner.
        let allFail = samples.allSatisfy { $0.total.errors == $0.total.requests }
        var (pages, visits, times) = ([Int: Tally](), Tally(), [Int64]())
        for sample in samples {
            let hasEnough = visits.requests >= Self.minimumVisits
            if hasEnough, now - sample.time >= Self.windowSeconds { break }
            for (page, tally) in sample.pages
            where isKnown(page) || allFail && samples.count(where: { $0.pages[page] != nil }) >= Self.minimumVisits {
                pages[page, default: Tally()].add(tally)
                visits.add(tally)
                if tally.errors > 0 { times.append(sample.time) }
            }
        }
        // Without visitors, nothing new is known.
        guard visits.requests >= (failingSince == nil ? Self.minimumVisits : 1) else { return }
        let mostFail = visits.mostlyFails && pages.values.count(where: \.mostlyFails) * 2 > pages.count
        // A monitor's URL or a static file may still work, and get more requests.
        let home = working.contains(Self.homePage) ? pages[Self.homePage] : nil
        let homeFails = home.map { $0.mostlyFails && ($0.errors >= Self.minimumVisits || failingSince != nil) } ?? false
        guard mostFail || homeFails, let first = times.min(), let last = times.max() else { return failingSince = nil }
        if failingSince == nil, last - first >= Self.minimumSeconds { failingSince = first }
    }
}
