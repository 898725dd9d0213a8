import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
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
        var start = ImagesPushRequest()
        start.start.name = name
        start.start.app = app
        start.start.mediaType = archive.mediaType
        start.start.digest = archive.digest
        start.start.size = archive.size
        let reporter = ProgressReporter(console: console, mode: progress)
        let (result, sent) = try await withClient(limit: nil) { [start] client in
            try await reporter.run(outlivesUs: false) {
                try await client.images.push { call in
                    var upload = Upload(archive: archive, call: call, reporter: reporter)
                    return (try await upload.run(start), upload.sent)
                }
            }
        }
        if !result.warning.isEmpty { console.note("warning: \(result.warning)".singleLine) }
        let image = result.image
        let sizes = "size \(HumanSize.format(UInt64(max(0, image.size)))), transferred \(HumanSize.format(sent))"
        return (image, "Pushed \(image.name) to \(image.nodes.joined(separator: " and ")) (\(sizes))".singleLine)
    }
}

/// Answers the daemon's requests for blobs.
private struct Upload {
    /// Progress is not shown for smaller blobs, such as manifests.
    private static let minimumShownSize: Int64 = 64 << 10

    let archive: ImageArchive
    let call: RPCTypedCall<ImagesPushRequest, ImagesPushResponse>
    let reporter: ProgressReporter
    /// The bytes sent so far, after compression.
    var sent: UInt64 = 0

    mutating func run(_ start: ImagesPushRequest) async throws -> ImagesPushResult {
        // If a send fails, the call has ended, and its responses have the reason.
        try? await call.send(start)
        for try await response in call.responses {
            if response.hasResult { return response.result }
            try await send(response.request)
        }
        throw Failure("the daemon ended the push without a result")
    }

    private mutating func send(_ request: ImagesBlobRequest) async throws {
        let blob = try archive.blob(request.digest, size: request.size)
        var event = ProgressEvent(layer: "layer " + request.digest.drop { $0 != ":" }.dropFirst().prefix(12))
        event.total = request.size
        event.offset = min(max(0, request.offset), request.size)
        while event.offset < event.total {
            let chunk = blob.dropFirst(Int(event.offset)).prefix(ImagesPushRequest.maximumChunk)
            let message = ImagesPushRequest(id: request.id, chunk: chunk)
            guard (try? await call.send(message)) != nil else { return }
            sent += UInt64(message.data.count)
            event.offset += Int64(chunk.count)
            event.layerStatus = event.offset < event.total ? "uploading" : "done"
            if event.total >= Self.minimumShownSize { reporter.report(event) }
        }
    }
}
