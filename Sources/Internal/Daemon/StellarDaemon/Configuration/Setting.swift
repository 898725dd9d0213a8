import StellarCore
import StellarPeers

/// A setting of the daemon: its key in the configuration file, its flag, its default and its documentation.
package struct Setting<Value: Sendable & Equatable>: Sendable {
    let key: String
    let defaultValue: @Sendable (DaemonConfiguration) -> Value
    /// The default in words, if its value is misleading or depends on the host.
    var defaultDescription: String?
    var range: ClosedRange<Int>?
    var flag: ServerFlag?
    /// The description for operators, in Markdown. A setting without one is accepted, but not listed.
    let help: String?

    init(
        _ key: String,
        default value: @escaping @Sendable (DaemonConfiguration) -> Value,
        describedAs description: String? = nil,
        flag: ServerFlag? = nil,
        help: String?
    ) where Value: SettingValue {
        self.key = key
        self.flag = flag
        self.help = help
        defaultValue = value
        defaultDescription = description
    }

    init(
        _ key: String,
        default value: Value,
        describedAs description: String? = nil,
        range: ClosedRange<Int>? = nil,
        flag: ServerFlag? = nil,
        help: String?
    ) where Value: SettingValue {
        self.init(key, default: { _ in value }, describedAs: description, flag: flag, help: help)
        self.range = range
    }
}

/// A ``Setting`` with a value of any type.
protocol AnySetting: Sendable {
    var key: String { get }
    var flag: ServerFlag? { get }
    var help: String? { get }
    var kind: SettingKind { get }
    /// The default for the documentation, in Markdown.
    var defaultText: String { get }
    func json(in configuration: DaemonConfiguration) -> JSONNode
    /// - Parameter name: the key or flag, for errors.
    func set(
        _ json: JSONNode,
        named name: String,
        in configuration: inout DaemonConfiguration
    ) throws(ConfigurationError)
}

extension Setting: AnySetting where Value: SettingValue {
    var kind: SettingKind { Value.kind }

    var defaultText: String {
        let json = json(in: DaemonConfiguration(hostName: "", address: ""))
        let text = kind == .boolean ? json.text(indented: false) : json.scalar?.nonEmpty
        return defaultDescription ?? text.map { "`\($0)`" } ?? "none"
    }

    func json(in configuration: DaemonConfiguration) -> JSONNode { JSONNode(configuration[self].settingJSON) }

    func set(
        _ json: JSONNode,
        named name: String,
        in configuration: inout DaemonConfiguration
    ) throws(ConfigurationError) {
        let value = try Value(setting: json, named: name)
        if let range, let number = value as? Int, !range.contains(number) {
            let bounds = "\(range.lowerBound)-\(range.upperBound)"
            let expected = range == DaemonSettings.ports ? "a port (\(bounds))" : "in \(bounds)"
            throw ConfigurationError(["\(name): \(number) is not \(expected)"])
        }
        configuration[self] = value
    }
}

/// The type of a setting's value, as the reference names it.
package enum SettingKind: Sendable { case string, boolean, number, duration, list, map }

/// A type that a setting can have.
protocol SettingValue: Sendable, Equatable {
    static var kind: SettingKind { get }
    var settingJSON: JSONNode.Value { get }
    init(setting json: JSONNode, named name: String) throws(ConfigurationError)
}

extension ConfigurationError {
    fileprivate init(_ name: String, expected: String, found json: JSONNode) {
        self.init(["\(name): expected \(expected), found \(json.typeDescription)"])
    }
}

extension String: SettingValue {
    static let kind = SettingKind.string
    var settingJSON: JSONNode.Value { .string(self) }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        guard case .string(let text) = json.value else { throw .init(name, expected: "a string", found: json) }
        self = text
    }
}

extension Bool: SettingValue {
    static let kind = SettingKind.boolean
    var settingJSON: JSONNode.Value { .bool(self) }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        guard case .bool(let value) = json.value else { throw .init(name, expected: "true or false", found: json) }
        self = value
    }
}

extension Int: SettingValue {
    static let kind = SettingKind.number
    var settingJSON: JSONNode.Value { .number("\(self)") }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        guard case .number(let text) = json.value else { throw .init(name, expected: "a number", found: json) }
        guard let number = Int(text) else { throw .init(["\(name): \"\(text)\" is not a whole number"]) }
        self = number
    }
}

extension Duration: SettingValue {
    static let kind = SettingKind.duration
    var settingJSON: JSONNode.Value { .string(GoDuration.format(self)) }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        let text = try String(setting: json, named: name)
        guard let duration = GoDuration.parse(text), duration > .zero else {
            throw .init(["\(name): \"\(text)\" is not a duration such as 5s or 1m30s"])
        }
        self = duration
    }
}

extension [String]: SettingValue {
    static let kind = SettingKind.list
    var settingJSON: JSONNode.Value { .array(map { JSONNode(.string($0)) }) }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        guard case .array(let items) = json.value else { throw .init(name, expected: "a list of strings", found: json) }
        self = []
        for item in items { append(try String(setting: item, named: "\(name)[\(count)]")) }
    }
}

extension [String: String]: SettingValue {
    static let kind = SettingKind.map
    var settingJSON: JSONNode.Value {
        isEmpty ? .null : .object(sorted(by: <).map { JSONNode.Member($0.key, JSONNode(.string($0.value))) })
    }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        guard case .object(let members) = json.value else {
            throw .init(name, expected: "an object of strings", found: json)
        }
        self = [:]
        for member in members { self[member.name] = try String(setting: member.node, named: "\(name).\(member.name)") }
    }
}

extension SettingValue where Self: RawRepresentable<String> & CaseIterable {
    static var kind: SettingKind { .string }
    var settingJSON: JSONNode.Value { .string(rawValue) }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        let text = try String(setting: json, named: name)
        guard let value = Self(rawValue: text) else {
            let words = Self.allCases.map(\.rawValue)
            let choices = "\(words.dropLast().joined(separator: ", ")) or \(words.last ?? "")"
            throw .init(["\(name): unknown value \"\(text)\"; use \(choices)"])
        }
        self = value
    }
}

extension Optional: SettingValue where Wrapped: SettingValue {
    static var kind: SettingKind { Wrapped.kind }
    var settingJSON: JSONNode.Value {
        guard case .some(let value) = self else { return .null }
        return value.settingJSON
    }

    init(setting json: JSONNode, named name: String) throws(ConfigurationError) {
        self = .some(try Wrapped(setting: json, named: name))
    }
}

extension AdmissionPolicy: SettingValue {}
