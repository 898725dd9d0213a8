import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

struct ImagesPrune: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "prune",
        abstract: "Remove unused images from all nodes.",
        usage: "sctl [global options] images prune [--dry-run] [--yes]",
        discussion: """
            Nodes also remove unused images automatically. This command keeps the images of running containers, of \
            deploys in progress and of the versions in 'sctl history'. It also keeps images that were pushed in the \
            last hour, and images that were added outside Stellar. A node that is low on disk space keeps only \
            each app's current and previous versions.

            No registry has an image that you built or pushed, so the command asks before it removes the last copy of \
            one. Without a terminal, it then removes nothing unless you add --yes.

            EXAMPLES:
              sctl images prune --dry-run
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "List the images without removing them.")
    var dryRun = false

    @Flag(name: .shortAndLong, help: "Also remove the only copy of an image without asking.")
    var yes: Bool = false

    func run() async throws {
        let response: ImagesListResponse = try await pruneAskingIfNeeded()
        let count = response.images.count
        try render(gathered: response.gathered) {
            (count > 0 ? ImagesList.table(response.images) : "")
                + "\(dryRun ? "Would remove" : "Removed") \(count) \(count == 1 ? "image" : "images")\n"
        }
    }

    /// The daemon removes nothing if an image would be lost. Only then is a plan needed, to ask about it.
    private func pruneAskingIfNeeded() async throws -> ImagesListResponse {
        do {
            let response: ImagesListResponse = try await prune(
                .with { ($0.dryRun, $0.acceptAnyOnlyCopy) = (dryRun, yes) }
            )
            noteOnlyCopies(in: response)
            return response
        } catch let refusal as StellarError where refusal.code == .failedPrecondition && !dryRun {
            let plan: ImagesListResponse = try await prune(.with { $0.dryRun = true })
            guard !plan.onlyCopies.isEmpty else { throw refusal }
            noteOnlyCopies(in: plan)
            try confirmLoss()
            return try await prune(.with { $0.acceptedOnlyCopies = plan.onlyCopies })
        }
    }

    private func prune(_ request: ImagesPruneRequest) async throws -> ImagesListResponse {
        try await withClient(limit: nil) { try await $0.images.prune(request) }
    }

    private func noteOnlyCopies(in response: ImagesListResponse) {
        for image in response.images where response.onlyCopies.contains(image.digest) {
            console.note("The cluster has the only copy of \(image.name)@\(image.digest)".singleLine)
        }
    }

    private func confirmLoss() throws {
        if console.isInteractive, console.confirm("You would have to build or push them again. Remove them?") { return }
        throw Failure(
            "nothing was removed, because some of the images cannot be pulled again",
            status: .conflict,
            notes: ["To remove them anyway, add --yes."]
        )
    }
}
