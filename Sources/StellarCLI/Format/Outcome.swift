import StellarAPI

/// What a command did to one thing, as JSON: `{"name": "shop", "action": "deleted"}`.
struct Outcome: JSONMessage {
    var name: String
    var action: String

    var members: KeyValuePairs<String, any JSONValue> { ["name": name, "action": action] }
}

extension Verb {
    /// Prints what a command did.
    ///
    /// - Parameters:
    ///   - name: of the thing; empty: the whole cluster.
    ///   - text: for people; nil is `NAME ACTION`.
    func report(_ name: String, _ action: String, _ text: String? = nil) {
        switch globals.output {
        case .table: console.print(text ?? "\(name) \(action)")
        case .json: console.print(Outcome(name: name, action: action).jsonText())
        }
    }

    /// Prints, as JSON, the app that a command has changed, as `apps inspect` does. A table has nothing to add to the progress.
    ///
    /// - Parameter name: of the app, or of a part of it.
    func reportApp(_ name: String) async throws {
        guard globals.output == .json else { return }
        let app = try await withClient { try await $0.application.get(String(name.prefix { $0 != "." })) }
        console.print(app.jsonText(indent: 1))
    }
}
