import StellarCompose
import StellarCore

/// Joins the messages that several sites have in common, so that the user reads each one once.
package struct SiteMessages {
    private static let maximumNames = 5

    private let siteCount: Int
    private var groups: [(text: String, pattern: String, sites: [String])] = []

    package init(siteCount: Int) { self.siteCount = siteCount }

    package mutating func add(_ text: String, of site: String, app: String) {
        let pattern = text.replacing(app, with: app.dropLast(site.count) + "SITE")
        if let index = groups.firstIndex(where: { $0.pattern == pattern }) {
            if !groups[index].sites.contains(site) { groups[index].sites.append(site) }
        } else {
            groups.append((text, pattern, [site]))
        }
    }

    /// Each message, followed by its sites unless they are obvious.
    package var lines: [String] {
        groups.map { text, pattern, sites in
            guard sites.count > 1 else { return text + (siteCount == 1 || text != pattern ? "" : " (at \(sites[0]))") }
            if text != pattern { return "\(pattern) (SITE is each of \(Self.list(sites)))" }
            return text + (sites.count == siteCount ? "" : " (at \(Self.list(sites)))")
        }
    }

    /// The first few names, and the number of the others.
    package static func list(_ sites: [String]) -> String {
        let rest = sites.count > maximumNames ? " and \(sites.count - maximumNames) more" : ""
        return sites.sorted().prefix(maximumNames).joined(separator: ", ") + rest
    }

    /// Throws one error that has the problems of all sites, if there are any.
    static func check(_ errors: [(site: String, app: String, error: any Error)], siteCount: Int) throws {
        guard let first = errors.first?.error else { return }
        if first is CancellationError || (first as? StellarError)?.connectionFailure != nil { throw first }
        let diagnostics = errors.flatMap { entry in
            ((entry.error as? ComposeError)?.diagnostics ?? []).map { (site: entry.site, diagnostic: $0) }
        }
        guard diagnostics.isEmpty else {
            let sites = Dictionary(grouping: diagnostics, by: \.diagnostic.description).mapValues { $0.map(\.site) }
            let distinct = diagnostics.filter { sites[$0.diagnostic.description]?.first == $0.site }.map(\.diagnostic)
            throw ComposeError(
                distinct.map { diagnostic in
                    var named = diagnostic
                    if let own = sites[diagnostic.description], own.count < siteCount {
                        named.message += " (at \(list(own)))"
                    }
                    return named
                }
            )
        }
        var messages = Self(siteCount: siteCount)
        for (site, app, error) in errors {
            for problem in StellarError(of: error).problems { messages.add(problem, of: site, app: app) }
        }
        throw StellarError(StellarError(of: first).code, problems: messages.lines)
    }
}

extension Array where Element: Sendable {
    /// Transforms the elements, at most eight at a time, and returns the results in order.
    func mapConcurrently<Output: Sendable>(
        _ transform: @escaping @Sendable (Element) async -> Output
    ) async -> [Output] {
        await withTaskGroup(of: (Int, Output).self) { group in
            var waiting = [(offset: Int, element: Element)](enumerated())[...]
            var results: [(Int, Output)] = []
            func startNext() {
                guard !Task.isCancelled, let (index, element) = waiting.popFirst() else { return }
                group.addTask { (index, await transform(element)) }
            }
            for _ in 0..<8 { startNext() }
            while let result = await group.next() {
                results.append(result)
                startNext()
            }
            return results.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
