import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

struct ImagesPush: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "push",
        abstract: "Push a local image to the cluster, without a registry.",
        usage: "sctl [global options] images push <image|archive> [--app <app>] [--name <name>]",
        discussion: """
            Uploads only the layers that the cluster does not have. If a push is interrupted, run it again to resume. \
            Later deploys use the pushed image instead of a registry image with the same name.

            EXAMPLES:
              sctl images push web:1.4                 # From Docker, Podman or Buildah
              sctl images push web.tar --name web:1.4  # From an OCI or Docker archive
              sctl images push web:1.4 --app shop      # For one app only
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Argument(
        help: ArgumentHelp(
            "A local image, a tar archive, or a directory with an OCI layout.",
            valueName: "image|archive"
        ),
        completion: .file()
    )
    var source: String

    @Option(
        help: ArgumentHelp(
            "Let only this app use the image. Required unless you have the admin role.",
            valueName: "app"
        ),
        completion: NameCompletion.apps
    )
    var app = ""

    @Option(help: ArgumentHelp("The name to store the image under. (default: the image's own name)", valueName: "name"))
    var name: String?

    func run() async throws {
        // A project often has a directory with the name of its image.
        let isArchive = ["", "/index.json", "/manifest.json"].contains { suffix in
            var status = stat()
            return stat(source + suffix, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        }
        let archive = try isArchive ? ImageArchive.open(source) : ImageTool.having(source).export(source)
        guard let name = name ?? (isArchive ? archive.name : source) else {
            throw Failure("\(source) does not name its image; add --name NAME:TAG")
        }
        let (image, summary) = try await push(archive, as: name, app: app, progress: progress.progress)
        render(image) { summary + "\n" }
    }
}

extension Verb {
    /// Sends an image to the cluster.
    ///
    /// - Parameter app: empty for all apps.
    /// - Returns: the image as the cluster has stored it, and a line for the user.
    func push(
        _ archive: ImageArchive,
        as name: String,
        app: String,
        progress: ProgressReporter.Mode
    ) async throws -> (image: ImagesImage, summary: String) {
        var start = ImagesPushStart()
        start.name = name
        start.app = app
        start.mediaType = archive.mediaType
        start.digest = archive.digest
        start.size = archive.size
        let reporter = ProgressReporter(console: console, mode: progress)
        let (result, sent) = try await withClient(limit: nil) { [start] client in
            try await reporter.run(outlivesUs: false) {
                var sent: UInt64 = 0
                let result = try await client.push(start) {
                    try archive.blob($0.digest, size: $0.size)
                } progress: { blob, offset, count in
                    sent += UInt64(count)
                    var event = ProgressEvent(layer: "layer " + blob.digest.drop { $0 != ":" }.dropFirst().prefix(12))
                    event.total = blob.size
                    event.offset = offset
                    event.layerStatus = offset < blob.size ? "uploading" : "done"
                    // Manifests and other small blobs are not worth a line.
                    if blob.size >= 64 << 10 { reporter.report(event) }
                }
                return (result, sent)
            }
        }
        if !result.warning.isEmpty { console.note("warning: \(result.warning)".singleLine) }
        let image = result.image
        let sizes = "size \(HumanSize.format(UInt64(max(0, image.size)))), transferred \(HumanSize.format(sent))"
        return (image, "Pushed \(image.name) to \(image.nodes.joined(separator: " and ")) (\(sizes))".singleLine)
    }
}
