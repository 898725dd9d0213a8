/// The JSON result of a command that changed one object, such as `{"name": "shop", "action": "deleted"}`.
package struct Outcome: JSONMessage {
    private let name: String
    private let action: String

    package init(name: String, action: String) {
        self.name = name
        self.action = action
    }

    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "action": action] }
}
