import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ImagesLogin: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "login",
        abstract: "Log all nodes in to a private registry.",
        usage: "sctl [global options] images login <registry> --username <user>",
        discussion: """
            Checks the credentials and stores them in the cluster. Anyone who can deploy can then run the images that \
            these credentials can read, so use a read-only token.

            EXAMPLES:
              # Prompt for the password or token
              sctl images login ghcr.io -u alice
              # Read it from stdin
              echo "$TOKEN" | sctl images login ghcr.io -u ci
              # Use another account for the images under a path
              sctl images login ghcr.io/acme -u acme-bot
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp("A host and an optional path, such as docker.io or ghcr.io/acme.", valueName: "registry")
    )
    var registry: String

    @Option(name: [.long, .customShort("u")], help: ArgumentHelp("The user name for the registry.", valueName: "user"))
    var username: String

    func run() async throws {
        var request = ImagesLoginRequest()
        request.registry = registry
        request.user = username
        request.password = String(decoding: try console.readSecret(prompt: "Password or token"), as: UTF8.self)
        try await withClient { try await $0.images.login(request) }
        report(registry, "logged_in", "All nodes are logged in to \(registry) as \(username)")
    }
}

struct ImagesLogout: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logout",
        abstract: "Remove a registry's credentials from the cluster.",
        usage: "sctl [global options] images logout <registry>",
        discussion: """
            Images that nodes have already pulled are not removed.

            EXAMPLES:
              sctl images logout ghcr.io
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The host and any path, from 'sctl images list --logins'.", valueName: "registry"))
    var registry: String

    func run() async throws {
        try await withClient { try await $0.images.logout(.with { $0.registry = registry }) }
        report(registry, "logged_out", "Logged out of \(registry)")
    }
}
