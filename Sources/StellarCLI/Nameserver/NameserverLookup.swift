import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct NameserverLookup: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "lookup",
        abstract: "Resolve a name as a container does, and say where the answer is from.",
        usage: "sctl [global options] nameserver lookup <name> [--type <type>] [--app <app>]",
        discussion: "The nameserver of the contacted node responds. The exit code is 4 if it has no such record."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: [.long, .customShort("t")], help: ArgumentHelp("A, AAAA, SRV and others.", valueName: "type"))
    var type = "A"

    @Option(help: "Resolve as a container of this app, which finds its own services by short names.")
    var app = ""

    @Argument(help: ArgumentHelp("The name, such as shop.redis.stellar or, with --app, redis.", valueName: "name"))
    var name: String?

    func validate() throws {
        guard let name, !name.isEmpty else { throw ValidationError("you must enter a name") }
    }

    func run() async throws {
        let response = try await withClient { try await $0.nameserver.ask(name ?? "", type: type, app: app) }
        switch globals.output {
        case .json: console.print(response.jsonText())
        case .table:
            guard !response.answers.isEmpty else { break }
            var table = Table("NAME", "TTL", "TYPE", "VALUE")
            for answer in response.answers { table.add(answer.name, "\(answer.ttl)", answer.type, answer.value) }
            console.writeOut(table.text)
        }
        let explanation = "\(response.code): \(response.explanation)"
        guard !response.answers.isEmpty else { throw Failure(explanation, status: .notFound) }
        console.note(explanation)
    }
}
