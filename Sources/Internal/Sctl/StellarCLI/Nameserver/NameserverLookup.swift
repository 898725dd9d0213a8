import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct NameserverLookup: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "lookup",
        abstract: "Resolve a DNS name as a container would.",
        usage: "sctl [global options] nameserver lookup <name> [--type <type>] [--app <app>]",
        discussion: """
            Queries the contacted node's nameserver, and explains where the answer came from. Exits with 4 if there \
            is no such record.

            EXAMPLES:
              sctl nameserver lookup shop.redis.stellar
              sctl nameserver lookup redis --app shop
            """,
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(
        name: [.long, .customShort("t")],
        help: ArgumentHelp("The record type, such as A, AAAA or SRV.", valueName: "type")
    )
    var type = "A"

    @Option(help: "Resolve the name from inside this app, so that short service names work.")
    var app = ""

    @Argument(help: ArgumentHelp("The DNS name to resolve.", valueName: "name"))
    var name: String?

    func validate() throws {
        guard let name, !name.isEmpty else { throw ValidationError("you must enter a name") }
    }

    func run() async throws {
        let response = try await withClient { try await $0.nameserver.resolve(name ?? "", type: type, app: app) }
        Console.verbatim {
            render(response) {
                guard !response.answers.isEmpty else { return "" }
                var table = Table("NAME", "TTL", "TYPE", "VALUE")
                for answer in response.answers { table.add(answer.name, "\(answer.ttl)", answer.type, answer.value) }
                return table.text
            }
        }
        let explanation = "\(response.code): \(response.explanation)"
        guard !response.answers.isEmpty else { throw Failure(explanation, status: .notFound) }
        console.note(explanation)
    }
}
