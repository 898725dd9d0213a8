import StellarAPI

extension Verb {
    /// Prints the result of a command that changed one object.
    ///
    /// - Parameters:
    ///   - name: The object's name, or an empty string for the whole cluster.
    ///   - action: What was done, such as `deleted`.
    ///   - text: The human-readable message. Defaults to `NAME ACTION`.
    func report(_ name: String, _ action: String, _ text: String? = nil) {
        switch globals.output {
        case .table: console.print(text ?? "\(name) \(action)")
        case .json: console.print(Outcome(name: name, action: action).jsonText())
        }
    }

    /// With JSON output, prints the changed app as `apps inspect` does. With table output, prints nothing.
    ///
    /// - Parameter name: The name of the app, or of one of its services or replicas.
    func reportApp(_ name: String) async throws {
        guard globals.output == .json else { return }
        let app = try await withClient { try await $0.application.get(String(name.prefix { $0 != "." })) }
        console.print(app.jsonText(indent: 1))
    }
}
