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
        var response: ImagesListResponse = try await prune(.with { $0.dryRun = true })
        let lost: [String] = response.onlyCopies
        for image in response.images where lost.contains(image.digest) {
            console.note("The cluster has the only copy of \(image.name)@\(image.digest)".singleLine)
        }
        if !dryRun {
            if !lost.isEmpty, !yes { try confirmLoss() }
            response = try await prune(.with { $0.acceptedOnlyCopies = lost })
        }
        let count = response.images.count
        try render(gathered: response.gathered) {
            (count > 0 ? ImagesList.table(response.images) : "")
                + "\(dryRun ? "Would remove" : "Removed") \(count) \(count == 1 ? "image" : "images")\n"
        }
    }

    private func prune(_ request: ImagesPruneRequest) async throws -> ImagesListResponse {
        try await withClient(limit: nil) { try await $0.images.prune(request) }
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
