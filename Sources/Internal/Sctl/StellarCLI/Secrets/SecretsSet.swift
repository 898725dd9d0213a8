import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

struct SecretsSet: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "set",
        abstract: "Set a secret, and update the services that use it.",
        usage:
            "sctl [global options] secrets set <name> [--file <path> | --generate [--force] | --from-trash [--item <id>]]",
        discussion: """
            Waits for the rolling update, as a deploy does. If the update is rolled back, the secret keeps its old \
            value. You can set a secret before the app exists.

            EXAMPLES:
              sctl secrets set shop.api_token              # Type it at a prompt
              pass show api | sctl secrets set shop.token  # Read it from stdin
              sctl secrets set shop.key --file key.pem     # Read it from a file
              sctl secrets set shop.session_key --generate
              sctl secrets set shop.token --from-trash     # Undo 'sctl secrets rm'
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var secret: SecretNameArgument

    @Option(
        name: [.long, .customShort("f")],
        help: ArgumentHelp("Read the value from this file, or from stdin if the path is -.", valueName: "path"),
        completion: .file()
    )
    var file = "-"

    @Flag(help: "Use 32 random lowercase letters and digits, which are not printed.")
    var generate = false

    @Flag(help: "With --generate, replace the value if the secret already has one.")
    var force = false

    @Flag(help: "Use a value from the trash. The current value, if there is one, goes to the trash.")
    var fromTrash: Bool = false

    @Option(
        help: ArgumentHelp(
            "With --from-trash, the ITEM from 'sctl secrets list --trash'. (default: the value that was removed last)",
            valueName: "id"
        )
    )
    var item: String?

    func validate() throws {
        guard fromTrash || item == nil else { throw ValidationError("--item requires --from-trash") }
        guard !fromTrash || file == "-" && !generate else {
            throw ValidationError("--from-trash chooses the value; leave out --file and --generate")
        }
        guard generate ? file == "-" : !force else {
            throw ValidationError("use either --file, or --generate with or without --force")
        }
    }

    func run(with client: ClusterClient) async throws {
        if fromTrash {
            try await follow(progress.progress) {
                try await client.undeleteSecret(secret.name, item: item, progress: $0)
            }
            return report(secret.name, "undeleted")
        }
        if generate {
            try await follow(progress.progress) {
                try await client.generateSecret(secret.name, replacing: force, progress: $0)
            }
            return report(secret.name, "generated")
        }
        let value: [UInt8]
        do {
            value = try readValue()
        } catch let error as FileBytes.ReadError {
            throw Failure("cannot read \(file == "-" ? "stdin" : file): \(error)")
        }
        guard !value.isEmpty else { throw Failure("the value is empty; \(secret.name) was not changed") }
        try await follow(progress.progress) { try await client.setSecret(secret.name, to: value, progress: $0) }
        report(secret.name, "set")
    }

    private func readValue() throws -> [UInt8] {
        guard file == "-" else { return try FileBytes.read(file, limit: Secret.maximumSize) }
        return try console.readSecret(prompt: "Value of \(secret.name)")
    }
}

extension Console {
    /// Reads a password or key from stdin. On a terminal, it prompts for one line and does not show it.
    func readSecret(prompt: String) throws -> [UInt8] {
        guard isInputTerminal else { return Secret.withoutLineEnding(try readIn(Secret.maximumSize)) }
        let terminal = RawTerminal(keysOnly: true, editsLines: true)
        writeError("\(prompt) (not shown): ")
        let line = readLine() ?? ""
        // Discard the rest of a pasted text, which the shell would otherwise run.
        let isOneLine = terminal.pressedKeys().isEmpty
        tcflush(STDIN_FILENO, TCIFLUSH)
        terminal.restore()
        writeError("\n")
        // A terminal cuts off lines at 4095 characters (termios(3)).
        guard isOneLine, line.utf8.count < 4095 else {
            throw Failure("the prompt accepts only one short line; redirect stdin from a file instead")
        }
        return Array(line.utf8)
    }
}
