import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

struct ImagesDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove an image from all nodes.",
        usage: "sctl [global options] images delete <image> [--app <app>]",
        discussion: """
            You cannot remove an image of an app's current or previous version.

            EXAMPLES:
              sctl images rm web:1.3
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp("The image's name and tag, from 'sctl images list'.", valueName: "image"),
        completion: NameCompletion.images
    )
    var image: String?

    @Option(
        help: ArgumentHelp("Remove the image that was pushed for this app.", valueName: "app"),
        completion: NameCompletion.apps
    )
    var app: String?

    func validate() throws { _ = try ImageArgument.required(image) }

    func run() async throws {
        let image = try ImageArgument.required(image)
        let name = app.flatMap { ImageReference(image)?.pushed(for: $0)?.description } ?? image
        let response = try await withClient(limit: nil) { try await $0.images.delete(.with { $0.name = name }) }
        render(Outcome(name: image, action: "deleted").adding(["missing_nodes": response.missing])) {
            "\(image) deleted\n"
        }
        try response.missing.requireNone()
    }
}
