import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct ApplicationsInspect: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "inspect",
        abstract: "Show the details of an app and its replicas.",
        usage: "sctl [global options] applications inspect [<name>] [--format text|json|file]",
        discussion: """
            The text format hides passwords in URLs, and variables whose names contain PASS, SECRET, TOKEN, KEY or \
            CREDENTIAL. The json and file formats include these values, and you can pass their output to 'sctl deploy \
            -f'.

            EXAMPLES:
              sctl apps inspect shop
              sctl apps inspect shop --format file > shop.json  # Recover the app file
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Option(
        name: .long,
        help: ArgumentHelp(
            "The output format: text, file (the app file), or json (the replicas' state, with the app file "
                + "under \"definition\").",
            valueName: "format"
        ),
        completion: .list(["text", "json", "file"])
    )
    var format = "text"

    @Argument(help: .selection, completion: NameCompletion.replicas) var name: String?

    func validate() throws {
        guard ["text", "json", "file"].contains(format) else {
            throw ValidationError("invalid output format: \(format)")
        }
    }

    func run(with client: ClusterClient) async throws {
        let name = try await resolver(project).target(name, for: .app)
        let app = try await app(selectedBy: name)
        if format == "file" {
            console.writeOut(try Self.file(app))
        } else if format == "json" || globals.output == .json {
            console.print(app.jsonText())
        } else {
            let isServed = app.replicas.contains { $0.endpoints.contains { $0.protocol == .http } }
            let proxy = isServed ? try? ProxyStatusResponse(ports: await client.proxyPorts()) : nil
            console.show(ApplicationInspection(app, proxy: proxy).text)
        }
    }

    private static func file(_ app: ApplicationApp) throws -> String {
        guard let definition = app.definitionInFileForm else {
            throw Failure("sctl cannot read the definition of \(app.name); use the daemon's version of sctl")
        }
        return definition.text(indented: true)
    }
}
