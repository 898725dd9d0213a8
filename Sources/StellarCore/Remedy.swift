/// An `sctl` command that a message recommends.
///
/// A remedy is interpolated into a message, where it appears between backticks. It stays intact when the message is
/// stored, sent or nested in another one, and ``all(in:)`` reads it back.
///
/// A remedy is advice for a person. It may delete data, and the message says when it applies.
public struct Remedy: Sendable, Hashable, CustomStringConvertible {
    /// The arguments of `sctl`, without the options that select the cluster and the project.
    ///
    /// A word in capitals, such as `NODE`, is a placeholder. The operands are left out if the message only names the command.
    public let arguments: [String]

    /// The longest remedy that is read from a message, in bytes. The longest real ones contain a URL or a path.
    package static let maximumSize = 4096

    private static let opening = Array("`sctl ".utf8)
    private static let (backtick, quote) = (UInt8(ascii: "`"), UInt8(ascii: "'"))
    private static let (space, backslash) = (UInt8(ascii: " "), UInt8(ascii: "\\"))

    /// Creates a remedy. Backticks and control characters in an argument are replaced with `?`.
    public init(arguments: [String]) {
        self.arguments = arguments.map { argument in
            let scalars = argument.unicodeScalars.map {
                $0 == "`" || $0.properties.generalCategory == .control ? "?" : $0
            }
            return String(String.UnicodeScalarView(scalars))
        }
    }

    package init(_ arguments: any CustomStringConvertible...) { self.init(arguments: arguments.map(\.description)) }

    /// Returns the command for a shell, with `options` before the arguments.
    public func commandLine(options: [String] = []) -> String {
        "sctl " + (options + arguments).map(\.shellWord).joined(separator: " ")
    }

    /// The form that messages contain.
    public var description: String { "`\(commandLine())`" }

    /// Returns the remedies in a message, a warning or a status, in order.
    ///
    /// Do not pass text that Stellar did not write, such as a log line.
    public static func all(in message: String) -> [Remedy] {
        var remedies: [Remedy] = []
        _ = replacing(in: message) {
            remedies.append($0)
            return ""
        }
        return remedies
    }

    /// Replaces each remedy in `message`.
    package static func replacing(in message: String, with text: (Remedy) -> String) -> String {
        var (rest, result) = (Array(message.utf8)[...], [UInt8]())
        while let start = rest.firstIndex(of: backtick) {
            result += rest[..<start]
            let end = rest[start...].prefix(maximumSize).dropFirst().firstIndex(of: backtick)
            if let end, let remedy = Remedy(parsing: rest[start...end]) {
                result += text(remedy).utf8
                rest = rest[(end + 1)...]
            } else {
                result.append(backtick)
                rest = rest[(start + 1)...]
            }
        }
        return String(decoding: result + rest, as: UTF8.self)
    }

    /// Accepts only the exact bytes that ``description`` produces.
    private init?(parsing bytes: ArraySlice<UInt8>) {
        guard bytes.starts(with: Self.opening) else { return nil }
        var words: [[UInt8]] = [[]]
        var (isQuoted, isEscaped) = (false, false)
        for byte in bytes.dropFirst(Self.opening.count).dropLast() {
            switch byte {
            case Self.quote where !isEscaped: isQuoted.toggle()
            case Self.backslash where !isQuoted: isEscaped = true
            case Self.space where !isQuoted: words.append([])
            default:
                words[words.count - 1].append(byte)
                isEscaped = false
            }
        }
        self.init(arguments: words.map { String(decoding: $0, as: UTF8.self) })
        guard description.utf8.elementsEqual(bytes) else { return nil }
    }
}

extension StringProtocol {
    /// This text, changed so that it cannot start a ``Remedy``.
    ///
    /// Use it on text that goes into a message from a container, an image, a registry or an app file.
    package var withoutRemedies: String {
        var bytes = Array(utf8)
        for index in bytes.indices where bytes[index...].starts(with: "`sctl".utf8) { bytes[index] = UInt8(ascii: "'") }
        return String(decoding: bytes, as: UTF8.self)
    }
}
