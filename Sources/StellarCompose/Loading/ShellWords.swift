/// Splits a command into words as Compose does: with a shell's quotes and backslashes, but without running a shell.
package enum ShellWords {
    package enum Failure: Error, CustomStringConvertible {
        case unclosedQuote
        /// Compose silently drops the operator and the rest of the command.
        case shellOperator(Unicode.Scalar)

        package var description: String {
            switch self {
            case .unclosedQuote: "the command has an unclosed quote, or ends with a backslash"
            case .shellOperator(let character):
                "the command is not run by a shell, so \"\(character)\" does not work; "
                    + "write [\"sh\", \"-c\", \"COMMAND\"], or put the argument in quotes"
            }
        }
    }

    package static func split(_ text: String) throws(Failure) -> [String] {
        var words: [String] = []
        var word: String?
        // The character that ends the current quotation. Command substitutions are kept as they are, in one word.
        var closing: Unicode.Scalar?
        var rest = text.unicodeScalars[...]
        func append(_ character: Unicode.Scalar?) {
            if word == nil { word = "" }
            if let character { word?.unicodeScalars.append(character) }
        }
        while let character = rest.popFirst() {
            switch character {
            case "\\" where closing != "'":
                guard let next = rest.popFirst() else { throw .unclosedQuote }
                append(next == "n" ? "\n" : next == "t" ? "\t" : next)
            case _ where closing != nil:
                if character != closing || character == "`" || character == ")" { append(character) }
                if character == closing { closing = nil }
            case "'", "\"", "`":
                append(character == "`" ? character : nil)
                closing = character
            case "(" where word?.unicodeScalars.last == "$":
                append(character)
                closing = ")"
            case " ", "\t", "\r", "\n":
                if let word = word.take() { words.append(word) }
            case ";", "&", "|", "<", ">", "(", ")":
                // Nothing is lost after a final semicolon.
                guard character == ";", rest.allSatisfy(\.properties.isWhitespace) else {
                    throw .shellOperator(character)
                }
            default:
                append(character)
            }
        }
        guard closing == nil else { throw .unclosedQuote }
        return words + [word].compactMap { $0 }
    }
}
