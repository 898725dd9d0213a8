import StellarAPI
import StellarClient
import StellarCore
import Synchronization

/// Shows a change to several sites: a line when a site starts, is live or ends, and then one table.
final class SitesProgress: Sendable {
    /// How often a site's download gets a line.
    private static let pullInterval = Duration.seconds(15)

    private struct SiteState {
        let start = ContinuousClock.now
        var lastLine = ContinuousClock.now
        var layers: [String: (done: Int64, total: Int64)] = [:]
    }

    private let globals: GlobalOptions
    private let console = Console.current
    private let isVerbose: Bool
    private let sites = Mutex<[String: SiteState]>([:])

    init(_ globals: GlobalOptions, isVerbose: Bool) {
        self.globals = globals
        self.isVerbose = isVerbose
    }

    /// Runs the change, and prints its result.
    func run(_ change: (@escaping ClusterClient.SiteProgress) async throws -> SitesResult) async throws -> SitesResult {
        let farewell = "\ninterrupted; the sites that have begun will finish. For the others, repeat the command"
        Interruption.watch(hidesCursor: false, farewell: [farewell])
        defer { Interruption.unwatch() }
        let result = try await change(show)
        var warnings = SiteMessages(siteCount: sites.withLock { $0.count })
        for site in result.sites { for text in site.warnings { warnings.add(text, of: site.site, app: site.app) } }
        for line in warnings.lines { console.warn(line) }
        globals.render(result.document) {
            var table = Table(["SITE", "OUTCOME", "DETAILS"], minimumWidth: 0)
            for site in result.sites { table.add(site.site, site.outcome.text, site.details) }
            return table.text
        }
        return result
    }

    @Sendable private func show(_ event: SiteEvent) {
        func note(_ site: String, _ text: String) { console.note("\(site): \(text)".singleLine) }
        switch event {
        case .started(let site):
            sites.withLock { $0[site] = SiteState() }
            note(site, "updating")
        case .finished(let result):
            let seconds = sites.withLock { $0[result.site].map { (.now - $0.start).components.seconds } } ?? 0
            note(result.site, "\(result.outcome.text) (\(GoDuration.format(.seconds(seconds))))")
        case .progress(let site, .status(let status)):
            if let live = status.live { return note(site, live.line(after: .now - console.start)) }
            guard isVerbose || status.state == .failed else { return }
            let name = status.replica?.description ?? status.service
            note(site, "\(name) \(status.state.rawValue)" + (status.reason.map { ": \($0)" } ?? ""))
            for line in status.log { note(site, "  \(line)") }
        case .progress(let site, .pull(let pull)):
            if let text = sites.withLock({ Self.line(for: pull, in: &$0[site, default: SiteState()]) }) {
                note(site, text)
            }
        case .progress(let site, .message(let text)) where isVerbose: note(site, text)
        case .progress: break
        }
    }

    private static func line(for pull: DeployEvent.Pull, in state: inout SiteState) -> String? {
        guard let layer = pull.layer, pull.state == .downloading else { return nil }
        state.layers[layer] = (pull.completedBytes, pull.totalBytes)
        guard .now - state.lastLine >= pullInterval else { return nil }
        state.lastLine = .now
        let sums = [\.done, \.total].map { (part: KeyPath<(done: Int64, total: Int64), Int64>) in
            HumanSize.format(state.layers.values.reduce(0 as UInt64) { $0 &+ UInt64(clamping: $1[keyPath: part]) })
        }
        return "downloading images, \(sums[0]) of \(sums[1])"
    }
}

extension SiteResult {
    /// The lines after a reason's first are a replica's output, which the progress has shown.
    fileprivate var details: String {
        guard outcome != .waitingForNode else { return "saved; it continues when the site is reachable" }
        return reason.map { String($0.prefix { $0 != "\n" }) } ?? urls.first ?? ""
    }
}

extension SiteResult.Outcome {
    fileprivate var text: String { self == .waitingForNode ? "waiting" : rawValue.replacing("_", with: " ") }
}

extension SitesResult {
    func names(where matches: (SiteResult.Outcome) -> Bool) -> String? {
        sites.filter { matches($0.outcome) }.map(\.site).nonEmpty.map(SiteMessages.list)
    }

    /// Throws unless every site is done.
    ///
    /// - Parameter command: `deploy` or `rollback`.
    func check(_ command: String, notesAfterFailure notes: [String] = []) throws {
        if let failed = names(where: \.isFailure) {
            throw Failure("the \(command) failed at \(failed)", status: .notRunning, notes: notes)
        }
        let waiting = names { $0 == .waitingForNode }.map {
            "the \(command) is saved for \($0), and continues when the link is back"
        }
        let skipped = names { $0 == .skipped }.map { "the \(command) has not reached \($0); repeat it later" }
        if let problems = [waiting, skipped].compactMap(\.self).nonEmpty {
            throw Failure(problems, status: .waitingForNode)
        }
    }
}

extension Verb {
    /// Prints the result of a dry run.
    func show(_ plans: [(site: Site, plan: DeployPlan)]) {
        var warnings = SiteMessages(siteCount: plans.count)
        for (site, plan) in plans { for text in plan.warnings { warnings.add(text, of: site.name, app: site.app) } }
        for line in warnings.lines { console.warn(line) }
        render(plans.map { JSONNode(object: ["site": $0.name, "name": $0.app, "plan": $1.document]) }) {
            plans.map { "\($0.name):" + ($1.isEmpty ? " no changes\n" : "\n\(PlanTable.text($1))") }.joined(
                separator: "\n"
            )
        }
    }
}
