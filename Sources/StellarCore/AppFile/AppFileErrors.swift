/// A syntax or validation error in an app, with its location.
public struct AppFileError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The path of the invalid field, such as `services[1].endpoints[0].port`. It is empty if the error concerns the
    /// whole document.
    public var path: String
    /// A description of the problem, such as `invalid value 70000: expected a port (1-65535)`.
    public var message: String
    /// The 1-based line number, or `nil` if the error has no position in a file.
    public var line: Int?
    /// The 1-based column, counted in Unicode scalars, or `nil` if the error has no position in a file.
    public var column: Int?

    package init(path: String, message: String, line: Int? = nil, column: Int? = nil) {
        self.path = path
        self.message = message
        self.line = line
        self.column = column
    }

    /// The error in the form `PATH: MESSAGE`.
    ///
    /// An error without a path, such as a syntax error, starts with its position instead: `line 3, column 5: `.
    public var description: String {
        if !path.isEmpty { return "\(path.withoutRemedies): \(message)" }
        if let line, let column { return "line \(line), column \(column): \(message)" }
        return message
    }
}

/// All of the errors that were found in an app.
public struct AppFileErrors: Error, Sendable, Hashable, CustomStringConvertible {
    /// The errors, in document order. This array is never empty.
    ///
    /// After 1000 errors, a final entry gives the number of errors that were left out.
    public var errors: [AppFileError]

    package init(_ errors: [AppFileError]) {
        self.errors = errors
    }

    /// Wraps a syntax error, converting its offset in `bytes` to a line and column.
    package init(_ error: JSONSyntaxError, in bytes: [UInt8]) {
        var positions = TextPositions(in: bytes)
        let (line, column) = positions.position(of: error.offset)
        errors = [AppFileError(path: "", message: error.message, line: line, column: column)]
    }

    /// The error descriptions, one per line.
    public var description: String {
        errors.map(\.description).joined(separator: "\n")
    }
}
