import ArgumentParser
import StellarDaemon

/// Parses the flags of the daemon's settings.
///
/// ArgumentParser finds a type's options by reflection and fills them by decoding, so this type does both from a list.
struct ServerFlags: ParsableArguments, CustomReflectable {
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    var arguments: ServerFlag.Arguments = [:]

    init() {}

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: Key.self)
        for flag in ServerFlag.all {
            let key = Key(stringValue: flag.name)
            switch flag.kind {
            case .boolean:
                if try container.decode(Flag<Bool>.self, forKey: key).wrappedValue { arguments[flag.name] = [] }
            case .list, .map:
                let values = try container.decode(Option<[String]>.self, forKey: key).wrappedValue
                if !values.isEmpty { arguments[flag.name] = values }
            case .string, .number, .duration:
                arguments[flag.name] = try container.decode(Option<String?>.self, forKey: key).wrappedValue.map { [$0] }
            }
        }
    }

    var customMirror: Mirror { Mirror(self, children: ServerFlag.all.map { ($0.name, Self.option(for: $0)) }) }

    private static func option(for flag: ServerFlag) -> Any {
        let name = NameSpecification((flag.short.map { [.customShort($0)] } ?? []) + [.customLong(flag.name)])
        let help = ArgumentHelp(flag.help, valueName: flag.value, visibility: flag.isVisible ? .default : .hidden)
        switch flag.kind {
        case .boolean: return Flag(wrappedValue: false, name: name, help: help)
        case .list, .map: return Option<[String]>(wrappedValue: [], name: name, help: help)
        case .string, .number, .duration: return Option<String?>(name: name, help: help)
        }
    }
}
