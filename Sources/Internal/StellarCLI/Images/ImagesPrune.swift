import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct ImagesPrune: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "prune",
        abstract: "Remove unused images from all nodes.",
        usage: "sctl [global options] images prune [--dry-run]",
        discussion: """
            Nodes also remove unused images automatically. This command keeps the images of running containers, of \
            deploys in progress and of the versions in 'sctl history'. It also keeps images that were pushed in the \
            last hour, and images that were added outside Stellar. A node that is low on disk space keeps only \
            each app's current and previous versions.

            EXAMPLES:
              sctl images prune --dry-run
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "List the images without removing them.")
    var dryRun = false

    func run() async throws {
        let response = try await withClient(limit: nil) { try await $0.images.prune(.with { $0.dryRun = dryRun }) }
        let count = response.images.count
        try render(gathered: response.gathered) {
            (count > 0 ? ImagesList.table(response.images) : "")
                + "\(dryRun ? "Would remove" : "Removed") \(count) \(count == 1 ? "image" : "images")\n"
        }
    }
}
