import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct RegistryGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "registry",
        abstract: "Manage credentials for private image registries.",
        subcommands: [RegistryLogin.self, RegistryLogout.self, RegistryList.self]
    )
}

struct RegistryLogin: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "login",
        abstract: "Log all nodes in to a private registry.",
        usage: "sctl [global options] registry login <registry> --username <user>",
        discussion: """
            Checks the credentials and stores them in the cluster. Anyone who can deploy can then run the images that \
            these credentials can read, so use a read-only token.

            EXAMPLES:
              # Prompt for the password or token
              sctl registry login ghcr.io -u alice
              # Read it from stdin
              echo "$TOKEN" | sctl registry login ghcr.io -u ci
              # Use another account for the images under a path
              sctl registry login ghcr.io/acme -u acme-bot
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
        report(registry, "logged in", "All nodes are logged in to \(registry) as \(username)")
    }
}

struct RegistryLogout: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logout",
        abstract: "Remove a registry's credentials from the cluster.",
        usage: "sctl [global options] registry logout <registry>",
        discussion: """
            Images that nodes have already pulled are not removed.

            EXAMPLES:
              sctl registry logout ghcr.io
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The host and any path, from 'sctl registry list'.", valueName: "registry"))
    var registry: String

    func run() async throws {
        try await withClient { try await $0.images.logout(.with { $0.registry = registry }) }
        report(registry, "logged out", "Logged out of \(registry)")
    }
}

struct RegistryList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the registries that the cluster is logged in to.",
        usage: "sctl [global options] registry list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let logins = try await withClient { try await $0.images.logins().logins }
        render(logins) {
            var table = Table(["REGISTRY", "USER"], minimumWidth: 0)
            for login in logins { table.add(login.registry, login.user) }
            return table.text
        }
    }
}
