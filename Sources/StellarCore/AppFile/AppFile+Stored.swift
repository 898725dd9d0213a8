// Stored apps were validated when they were deployed, possibly by a release with different rules. They must stay readable
// when a rule becomes stricter, but they must never be read as something else: ignoring `"networks"` or a
// `basic_auth` entry would expose a service. So a stored app may break rules, as long as decoding it loses nothing.
extension AppFile {
    /// Decodes an app that a daemon wrote, without the validation that applies to user input.
    ///
    /// Limits on sizes, counts and durations are not applied, and neither are rules that combine several fields.
    ///
    /// - Throws: ``AppFileErrors`` if part of the document would be lost: an unknown field, or a value that is malformed.
    package static func decodeStored(_ document: JSONNode) throws(AppFileErrors) -> App {
        let app = try decodeLosslessly(document, encode: node(of:)) { $0.app(document) }
        // Other code uses the names as keys and in paths.
        let names = app.services.map(\.name)
        guard !app.name.isEmpty, !names.contains(""), Set(names).count == names.count else {
            throw AppFileErrors([AppFileError(path: "", message: "the app has an empty or duplicate name")])
        }
        return app
    }

    /// Decodes a service that a daemon wrote, by the same rules as ``decodeStored(_:)``.
    package static func decodeStoredService(_ document: JSONNode) throws(AppFileErrors) -> Service {
        try decodeLosslessly(document, encode: node(of:)) { $0.service(document, "service") }
    }

    private static func decodeLosslessly<Value>(
        _ document: JSONNode,
        encode: (Value) -> JSONNode,
        decode: (inout AppDecoder) -> Value?
    ) throws(AppFileErrors) -> Value {
        var decoder = AppDecoder(reader: DocumentReader(appliesLimits: false))
        let value = decode(&decoder)
        let errors = decoder.reader.errors(in: nil)
        guard let value, errors.isEmpty || encode(value).normalized == document.normalized else {
            throw AppFileErrors(errors)
        }
        return value
    }
}

extension JSONNode {
    /// The node in a form in which documents with the same content are equal: without offsets, with members sorted by name,
    /// and without the default `"replicas": 1`, which ``AppSpec/text`` writes.
    fileprivate var normalized: JSONNode {
        switch value {
        case .array(let elements):
            return JSONNode(.array(elements.map(\.normalized)))
        case .object(let members):
            let kept = members.filter { $0.name != "replicas" || $0.node.value != .number("1") }
            return JSONNode(.object(kept.sorted { $0.name < $1.name }.map { Member($0.name, $0.node.normalized) }))
        default:
            return JSONNode(value)
        }
    }
}
