import StellarAPI
import StellarClient
import StellarCore

extension [String] {
    /// The strings as lines of output, without control characters.
    var terminated: String { map { $0.singleLine + "\n" }.joined() }
}

extension GlobalOptions {
    /// Prints a command's result in the format that `--output` selects.
    ///
    /// - Parameters:
    ///   - value: The result, for JSON and the formats that are derived from it.
    ///   - text: Builds the human-readable form, including its final newline.
    func render(_ value: some JSONValue, text: () -> String) {
        let console = Console.current
        if output == .table { console.show(text()) } else { console.print(JSONNode(value.json).text(indent: 2)) }
    }
}

extension Verb {
    /// Shorthand for ``GlobalOptions/render(_:text:)``.
    func render(_ value: some JSONValue, text: () -> String) { globals.render(value, text: text) }

    /// Prints what is known of a list that the nodes contribute to, and then fails if a node is missing.
    func render<Item>(gathered list: Gathered<Item>, text: () -> String) throws {
        render(list, text: text)
        try list.missing.requireNone()
    }

    /// Prints the result of a command that changed one object.
    ///
    /// - Parameters:
    ///   - name: The object's name, or an empty string for the whole cluster.
    ///   - action: What was done, such as `deleted`.
    ///   - text: The human-readable message. Defaults to `NAME ACTION`.
    func report(_ name: String, _ action: String, _ text: String? = nil) {
        render(Outcome(name: name, action: action)) { (text ?? "\(name) \(action)") + "\n" }
    }

    /// With JSON output, prints the changed app as `apps inspect` does. With table output, prints nothing.
    ///
    /// - Parameter name: The name of the app, or of one of its services or replicas.
    func reportApp(_ name: String) async throws {
        guard globals.output == .json else { return }
        let app = try await withCluster { try await $0.status(of: String(name.prefix { $0 != "." })) }
        render(app.document) { "" }
    }

    /// Like ``reportApp(_:)``, once for each app that the names belong to.
    func reportApps(_ names: [String]) async throws {
        for app in Set(names.map(ApplicationName.app(of:))).sorted() { try await reportApp(app) }
    }
}
