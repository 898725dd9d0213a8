import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

struct ImagesPush: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "push",
        abstract: "Push a local image to the cluster, without a registry.",
        usage: "sctl [global options] images push <image|archive> [--app <app>] [--name <name>]",
        discussion: """
            Uploads only what the cluster does not have. If a push is interrupted, run it again to resume. \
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
        let archive =
            isArchive ? try await Interruption.cancelling { [source] in try await ImageArchive(path: source) } : nil
        guard let name = name ?? (isArchive ? archive?.name : source) else {
            throw Failure("\(source) does not name its image; add --name NAME:TAG")
        }
        let display = UploadProgress(console: console, mode: progress.progress)
        try await withOneConnection { [source, app = app.nonEmpty] client in
            try await connect()
            let result = try await display.during {
                if let archive {
                    return try await client.push(archive, as: name, for: app, progress: display.show(image:))
                }
                return try await client.push(localImage: source, as: name, for: app, progress: display.show(image:))
            }
            render(result.document) { result.summary + "\n" }
        }
    }
}

extension PushResult {
    var summary: String {
        let sizes = "size \(HumanSize.format(totalBytes)), transferred \(HumanSize.format(sentBytes))"
        return "Pushed \(ImageReference.shown(name)) to \(nodes.joined(separator: " and ")) (\(sizes))".singleLine
    }
}
