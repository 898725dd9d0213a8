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
        if isArchive {
            let archive = try ImageArchive.open(source)
            guard let name = name ?? archive.name else {
                throw Failure("\(source) does not name its image; add --name NAME:TAG")
            }
            try await withPusher { try await $0.push(archive, as: name) }
        } else {
            let tool = try ImageTool.having(source)
            try await withPusher { try await $0.push(source, of: tool, as: name ?? source) }
        }
    }

    private func withPusher(_ push: (ImagePusher) async throws -> PushResult) async throws {
        try await withOneConnection { client in
            try await connect()
            let result = try await push(
                ImagePusher(client: client, app: app.nonEmpty, console: console, progress: progress.progress)
            )
            render(result) { result.summary + "\n" }
        }
    }
}

extension PushResult {
    var summary: String {
        let sizes = "size \(HumanSize.format(totalBytes)), transferred \(HumanSize.format(sentBytes))"
        return "Pushed \(ImageReference.shown(name)) to \(nodes.joined(separator: " and ")) (\(sizes))".singleLine
    }
}
