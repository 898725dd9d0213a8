import ArgumentParser
import StellarAPI

struct NameserverDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove DNS records.",
        usage: "sctl [global options] nameserver delete <name> [--type <type>]",
        discussion: """
            Removes the name's records of one type, and keeps the others.

            EXAMPLES:
              sctl nameserver delete printer.internal
              sctl nameserver delete mail.internal --type MX
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var record: RecordTypeOption

    @Argument(help: ArgumentHelp("The DNS name, without a trailing dot.", valueName: "name"))
    var name: String?

    func validate() throws {
        guard let name, !name.isEmpty else { throw ValidationError("you must enter a name") }
    }

    func run() async throws {
        let name = name ?? ""
        let type = try record.recordType
        try await withClient { try await $0.nameserver.delete(name, type: type) }
        Console.verbatim { report(name, "deleted", "removed \(name) (\(record.type))".singleLine) }
    }
}
