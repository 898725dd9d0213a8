import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

struct ApplicationsInspect: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "inspect",
        abstract: "Show the details of an app and its replicas.",
        usage: "sctl [global options] applications inspect [<name>] [--format text|json|file] [--show-values]",
        discussion: """
            Any value can be a password, so the text and json formats hide the values of variables, commands and labels \
            unless you add --show-values. The file format is complete, and you can pass it to 'sctl deploy -f'.

            EXAMPLES:
              sctl apps inspect shop
              sctl apps inspect shop --format file > shop.json  # Recover the app file
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var values: ValuesOption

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
            console.print(values.showValues ? app.jsonText() : Self.jsonWithoutValues(app))
        } else {
            let isServed = app.replicas.contains { $0.endpoints.contains { $0.protocol == .http } }
            let proxy = isServed ? try? ProxyStatusResponse(ports: await client.proxyPorts()) : nil
            let shown: ApplicationApp = values.showValues ? app : app.withoutLabelValues
            console.show(ApplicationInspection(shown, proxy: proxy, showsValues: values.showValues).text)
        }
    }

    /// If the definition loses a value, it gets a mark that keeps it from being deployed.
    private static func jsonWithoutValues(_ app: ApplicationApp) -> String {
        var members: [JSONNode.Member] = JSONNode(app.withoutLabelValues.json).objectMembers ?? []
        if let spec = app.definition.decodedSpec, spec.withoutValues != spec,
            let index = members.firstIndex(where: { $0.name == "definition" })
        {
            let fields: [JSONNode.Member] = AppFile.node(of: spec.withoutValues).objectMembers ?? []
            let mark: JSONNode.Member = JSONNode.Member(AppSpec.hiddenValuesMark, JSONNode(.bool(true)))
            members[index].node = JSONNode(.object(fields + [mark]))
        }
        return JSONNode(.object(members)).text(indent: 2)
    }

    private static func file(_ app: ApplicationApp) throws -> String {
        guard let definition = app.definitionInFileForm else {
            throw Failure("sctl cannot read the definition of \(app.name); use the daemon's version of sctl")
        }
        return definition.text(indented: true)
    }
}

extension ApplicationApp {
    /// The app without the values of the labels that a user gave it and its replicas.
    fileprivate var withoutLabelValues: ApplicationApp {
        func hidden(_ list: [String]) -> [String] {
            let pairs: [(String, String)] = list.compactMap { Labels.split($0) }.map { ($0.key, $0.value) }
            return Labels(Dictionary(pairs) { _, last in last }).withoutUsersValues.list
        }
        var app: ApplicationApp = self
        app.labels = hidden(labels)
        for index in replicas.indices { app.replicas[index].labels = hidden(replicas[index].labels) }
        return app
    }
}
