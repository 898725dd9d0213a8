import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct ImagesPull: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "pull",
        abstract: "Pull an image on the contacted node.",
        usage: "sctl [global options] images pull <image> [--snapshotter <snapshotter>] [--progress <mode>]",
        discussion: """
            Downloads and unpacks the image. A deploy pulls its images automatically, so you rarely need this \
            command.

            EXAMPLES:
              sctl images pull docker.io/library/redis:alpine
            """,
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Option(
        name: .long,
        help: "The containerd snapshotter to unpack the image for. (default: the daemon's snapshotter)"
    )
    var snapshotter = ""

    @Argument(
        help: ArgumentHelp("The image reference, such as docker.io/library/redis:alpine.", valueName: "image"),
        completion: NameCompletion.images
    )
    var image: String?

    func validate() throws { _ = try ImageArgument.required(image) }

    func run() async throws {
        let image = try ImageArgument.required(image)
        let reporter = ProgressReporter(console: console, mode: progress.progress)
        try await withClient(limit: nil) { client in
            let request = ImagesPullRequest.with { ($0.image, $0.snapshotter) = (image, snapshotter) }
            try await reporter.run {
                try await client.images.pull(request) { reporter.report(ProgressEvent($0)) }
            }
        }
        report(image, "pulled")
    }
}

/// The `--progress` option of long-running commands.
struct ProgressOption: ParsableArguments {
    @Option(
        name: .long,
        help: ArgumentHelp(
            "How to show progress on stderr. 'plain' prints a line for each change; 'auto' uses a live display "
                + "on a terminal.",
            valueName: "mode",
            visibility: .hidden
        )
    )
    var progress: ProgressReporter.Mode = .auto
}

extension ProgressReporter.Mode: ExpressibleByArgument {
    static var allValueStrings: [String] { ["auto", "plain", "none"] }
}
