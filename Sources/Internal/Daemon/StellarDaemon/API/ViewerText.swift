import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import SwiftProtobuf

extension Caller {
    /// Whether the caller has the view role, which may read neither secrets nor the free text of a spec.
    var isViewer: Bool { identity?.role == .view }

    /// A response without the text that the caller's role may not read. Every unary method returns its response through this.
    func shown<Response: Message>(_ response: Response) throws -> Response {
        isViewer ? try ViewerText.redacting(message: response) : response
    }
}

/// Removes the text of a spec from the sentences that the view role reads, as `Service.withoutFreeText` does from its fields.
///
/// Errors from runc, tini and Caddy can quote a command or a setting, and so can messages that version 0.6 has stored. They
/// end up inside statuses, failures, events and alerts, so every string of a response is searched.
enum ViewerText {
    /// One way in which a sentence quotes a spec.
    private struct Quotation: Sendable {
        /// The text before the quotation.
        var start: String
        /// Splits the text after `start` into what replaces the quotation, and what follows it. Returns nil if there is none.
        var cut: @Sendable (ArraySlice<UInt8>) -> (replacement: String, rest: ArraySlice<UInt8>)?
    }

    /// How runc ends the message for a program that it cannot start.
    private static let execFailures: [String] = [
        ": executable file not found", ": no such file or directory", ": permission denied", ": is a directory",
        ": not a directory",
    ]
    /// Version 0.6 quotes 40 characters of a step's command, between parentheses and with an ellipsis.
    private static let quotedStepLength: Int = 43

    private static let quotations: [Quotation] = [
        Quotation(start: "exec: ") { text in
            guard text.first == UInt8(ascii: "\"") || text.first == UInt8(ascii: "\\") else { return nil }
            return hiding(text, upToLastOf: execFailures)
        },
        Quotation(start: ")] exec ") { hiding($0, upToLastOf: [" failed: "]) },
        Quotation(start: "caddy rejects its proxy settings: ") { (Service.hiddenText, $0[$0.endIndex...]) },
        Quotation(start: "pre_start step ") { text in
            let number: ArraySlice<UInt8> = text.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
            guard !number.isEmpty, text[number.endIndex...].starts(with: " (".utf8) else { return nil }
            let after: ArraySlice<UInt8> = text[(number.endIndex + 2)...]
            let length: Int = String(decoding: after, as: UTF8.self).prefix(quotedStepLength).utf8.count
            let command: ArraySlice<UInt8> = after.prefix(length)
            // The command can contain parentheses, so only the last one is sure to be outside it.
            let end: Int = command.lastIndex(of: UInt8(ascii: ")")).map { $0 + 1 } ?? command.endIndex
            return (String(decoding: number, as: UTF8.self), after[end...])
        },
    ]

    static func redacting(_ text: String) -> String {
        var bytes: [UInt8] = Array(text.utf8)
        for quotation in quotations {
            var result: [UInt8] = []
            var rest: ArraySlice<UInt8> = bytes[...]
            while let start = rest.firstRange(of: quotation.start.utf8) {
                result += rest[..<start.upperBound]
                rest = rest[start.upperBound...]
                guard let cut = quotation.cut(rest) else { continue }
                result += cut.replacement.utf8
                rest = cut.rest
            }
            bytes = result + rest
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Redacts every string field of a message, at any depth.
    static func redacting<Response: Message>(message: Response) throws -> Response {
        let bytes: [UInt8] = try message.serializedBytes()
        guard quotations.contains(where: { bytes.firstRange(of: $0.start.utf8) != nil }) else { return message }
        // Unlike a message, its JSON form can be changed without knowing its type.
        let document: JSONNode = try JSONReader.read(Array(try message.jsonString().utf8), maximumSize: .max)
        return try Response(jsonString: redacting(node: document).text(indented: false))
    }

    private static func redacting(node: JSONNode) -> JSONNode {
        switch node.value {
        case .string(let text): JSONNode(.string(redacting(text)))
        case .array(let elements): JSONNode(.array(elements.map { redacting(node: $0) }))
        case .object(let members): JSONNode(.object(members.map { JSONNode.Member($0.name, redacting(node: $0.node)) }))
        default: node
        }
    }

    /// Hides the text up to the last of `ends` in it, or else all of it. A quotation can have several lines.
    private static func hiding(
        _ text: ArraySlice<UInt8>,
        upToLastOf ends: [String]
    ) -> (replacement: String, rest: ArraySlice<UInt8>) {
        let end: Int? = text.indices.last { index in ends.contains { text[index...].starts(with: $0.utf8) } }
        return (Service.hiddenText, text[(end ?? text.endIndex)...])
    }
}
