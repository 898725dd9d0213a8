import ArgumentParser

/// The original's name for ``Deploy``.
struct ApplicationsCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: Deploy.configuration.abstract,
        usage: "sctl [global options] applications create [--file <path> ...] [options]",
        discussion: Deploy.configuration.discussion
    )

    @OptionGroup var command: Deploy

    var globals: GlobalOptions { command.globals }

    func run() async throws { try await command.deploy(likeOriginal: true) }
}
