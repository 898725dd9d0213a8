import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct ImagesPrune: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "prune",
        abstract: "Remove the images that no app needs, from all nodes.",
        usage: "sctl [global options] images prune [--dry-run]",
        discussion: """
            Nodes also clean up by themselves. A prune keeps the images of running containers, of deploys in progress and of \
            the revisions in 'sctl history'. It keeps images that were pushed in the last hour, and images that Stellar did \
            not bring to a node.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Only list the images.")
    var dryRun = false

    func run() async throws {
        let response = try await withClient(limit: nil) { try await $0.images.prune(.with { $0.dryRun = dryRun }) }
        let count = response.images.count
        if globals.output == .json {
            console.print(response.images.jsonText)
        } else {
            if count > 0 { console.writeOut(ImagesList.table(response.images)) }
            console.print("\(dryRun ? "Would remove" : "Removed") \(count) \(count == 1 ? "image" : "images")")
        }
        console.noteMissing(response.missing)
    }
}
