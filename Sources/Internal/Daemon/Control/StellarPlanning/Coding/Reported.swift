/// An enum value reported by another node. Unknown cases, which may come from a newer release, are preserved.
package enum Reported<Value: RawRepresentable<String> & Hashable & Sendable>: RawRepresentable, Hashable, Sendable,
    Codable
{
    case known(Value)
    case unknown(String)

    package init(rawValue: String) {
        self = Value(rawValue: rawValue).map(Self.known) ?? .unknown(rawValue)
    }

    package var rawValue: String {
        switch self {
        case .known(let value): value.rawValue
        case .unknown(let name): name
        }
    }
}
