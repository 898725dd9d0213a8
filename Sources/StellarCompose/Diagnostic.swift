package import StellarCore

/// A message about a place in a project's files.
public struct Diagnostic: Error, Sendable, Hashable, CustomStringConvertible {
    /// How much a diagnostic matters.
    public enum Severity: Sendable, Hashable {
        /// The project cannot be deployed.
        case error
        /// The project behaves differently than under Docker, and the user may need to act.
        case warning
        /// Says how something was translated.
        case note
        /// A key is left out, which changes nothing for the app. The message is just the key's name.
        case ignored
    }

    /// How much the diagnostic matters.
    public var severity: Severity
    /// The file's path, relative to the directory that the project was loaded from if it is inside it; nil if no file was read.
    public var file: String?
    /// The line, counted from 1; nil if the message is not about one place.
    public var line: Int?
    /// The column in Unicode scalars, counted from 1; nil if the message is not about one place.
    public var column: Int?
    /// The path of the key, such as `services.web.ports`; empty if the message is not about one key.
    public var path: String
    /// The problem, and how to fix it. It can quote the file, including any control characters.
    public var message: String
    /// An offset in a ``SourceMap``.
    package var offset: Int?
    var fix: [OverrideEdit] = []
    /// The daemon's listener that has a published port by default, if the message is about such a port.
    package var listener: ClusterListener?
    package var isAboutMissingFile = false
    var isAboutUnsetVariable = false

    package init(_ severity: Severity, _ path: String, at offset: Int?, _ message: String) {
        self.severity = severity
        self.path = path
        self.offset = offset
        self.message = message
    }

    /// The diagnostic as `FILE:LINE:COLUMN: PATH: MESSAGE`, without the parts that it lacks.
    public var description: String {
        let place = [file, line?.description, column?.description].compactMap(\.self).joined(separator: ":")
        return [place, path, message].filter { !$0.isEmpty }.joined(separator: ": ")
    }
}

extension [Diagnostic] {
    /// The diagnostics in the order of the files. An anchor that several services use gets one message, with all their fixes.
    var merged: [Diagnostic] {
        var indices: [String: Int] = [:]
        var result: [Diagnostic] = []
        for diagnostic in self {
            let identity = "\(diagnostic.offset ?? -1) \(diagnostic.message)"
            if let index = indices[identity] {
                result[index].fix += diagnostic.fix
            } else {
                indices[identity] = result.count
                result.append(diagnostic)
            }
        }
        return result.sorted { $0.offset ?? -1 < $1.offset ?? -1 }
    }
}

/// The reasons why a project cannot be loaded.
public struct ComposeError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The errors. There is at least one.
    public let diagnostics: [Diagnostic]

    package init(_ diagnostics: [Diagnostic]) { self.diagnostics = diagnostics }
    package init(_ message: String) { diagnostics = [Diagnostic(.error, "", at: nil, message)] }

    /// The errors, one per line.
    public var description: String { diagnostics.map(\.description).joined(separator: "\n") }
}
