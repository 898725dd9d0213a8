/// Decodes and validates an app file. Each method decodes one kind of value and reports its errors to ``reader``.
///
/// This file decodes the app itself. Services and their nested objects are decoded by their field tables, whose rows call
/// the extensions.
struct AppDecoder {
    var reader = DocumentReader()
    /// The names of the replicated services that do not state a number of replicas.
    var servicesWithoutReplicas: Set<String> = []
    var inactiveServices: Set<String> = []

    mutating func app(_ node: JSONNode) -> App? {
        guard let fields = reader.object(node, "", of: "an app", known: AppSchema.app.names) else { return nil }
        _ = reader.string(fields, "$schema")
        let name = requiredName(fields, "name", of: "the app")
        let labels = labels(fields, "labels", reserved: false)
        let places = reader.list(fields, "services", of: "services")
        if places.isEmpty, fields.node("services").map({ $0.value == .array([]) }) ?? true {
            report("services", of: fields, "is empty; an app needs at least one service")
        }
        if reader.appliesLimits, places.count > AppFile.maximumServices {
            tooMany(places.count, "services", AppFile.maximumServices, fields.path("services"), places[0].node.offset)
            return nil
        }
        let services = services(places, app: name)
        var app = App(name: name ?? "", labels: labels, services: services)
        app.secrets = secretSources(fields)
        inactiveServices = Set(limitedStrings(fields, "inactive_services", of: "service names").map(\.text))
        return app
    }

    private mutating func services(_ places: [DocumentReader.Place], app: String?) -> [Service] {
        var firstPath: [String: String] = [:]
        var placed: [(service: Service, place: DocumentReader.Place)] = []
        var total = 0
        for place in places {
            guard let service = service(place.node, place.path, app: app) else { continue }
            placed.append((service, place))
            if !service.name.isEmpty, let first = firstPath.updateValue(place.path, forKey: service.name) {
                let message = "\(quoted(service.name)) is already the name of \(first); service names must be unique"
                reader.report(place.path + ".name", at: place.node.offset, message)
            }
            total += service.replicas
            if total > AppFile.maximumReplicas, total - service.replicas <= AppFile.maximumReplicas {
                let message = "the app has more than \(AppFile.maximumReplicas) replicas in total"
                reader.report(place.path + ".replicas", at: place.node.offset, message)
            }
        }
        checkPorts(placed.filter { !$0.service.ports.isEmpty })
        checkAliases(placed)
        checkSharedVolumes(placed)
        linkSidecars(&placed)
        checkDependencies(placed)
        return placed.map(\.service)
    }

    // MARK: Errors

    /// Reports an error in a member of an object, which may be missing.
    mutating func report(_ field: String, of fields: DocumentReader.Fields, _ message: String) {
        reader.report(fields.path(field), at: fields.offset(field), message)
    }

    mutating func report(_ place: DocumentReader.Place, _ message: String) {
        reader.report(place.path, at: place.node.offset, message)
    }

    // MARK: Shared field types

    /// Decodes an object that may have the members of `schema`. `hints` are the advice for some unknown names.
    mutating func object(
        _ place: DocumentReader.Place,
        of what: String,
        schema: JSONSchema,
        hints: [String: String] = [:]
    ) -> DocumentReader.Fields? {
        reader.object(place.node, place.path, of: what, known: schema.names, hints: hints)
    }

    /// Decodes a member that is an object. Returns nil if it is missing or invalid.
    mutating func object(
        _ field: String,
        in fields: DocumentReader.Fields,
        of what: String,
        schema: JSONSchema
    ) -> DocumentReader.Fields? {
        fields.node(field).flatMap { reader.object($0, fields.path(field), of: what, known: schema.names) }
    }

    /// Returns the elements of a list of at most ``AppFile/maximumListLength`` entries.
    mutating func limitedList(
        _ fields: DocumentReader.Fields,
        _ field: String,
        of what: String
    ) -> [DocumentReader.Place] {
        let places = reader.list(fields, field, of: what)
        return withinLimit(places, fields, field) ? places : []
    }

    /// Decodes a string. A missing one is empty, and only an invalid one is nil.
    mutating func stringOrEmpty(_ fields: DocumentReader.Fields, _ field: String) -> String? {
        fields.node(field) == nil ? "" : reader.string(fields, field)
    }

    /// Decodes a required name, which must be a DNS label.
    mutating func requiredName(_ fields: DocumentReader.Fields, _ field: String, of what: String) -> String? {
        guard fields.node(field) != nil else {
            report(field, of: fields, "is missing; give \(what) a name such as \"redis\"")
            return nil
        }
        guard let name = reader.string(fields, field) else { return nil }
        if let problem = Name.problem(with: name) {
            report(field, of: fields, problem)
            return nil
        }
        return name
    }

    /// Decodes one of `words`, ignoring case and treating `-` as `_`. Returns `nil` if the field is missing or invalid.
    ///
    /// - Parameter what: the kind of value, for the error: `a mode`.
    mutating func choice(
        _ fields: DocumentReader.Fields,
        _ field: String,
        _ what: String,
        among words: [String]
    ) -> String? {
        guard let text = reader.string(fields, field) else { return nil }
        let word = text.lowercased().replacing("-", with: "_")
        if words.contains(word) { return word }
        let list = words.map { quoted($0) }.joined(separator: ", ")
        report(field, of: fields, "invalid value \(quoted(text)): expected \(what) (\(list))")
        return nil
    }

    /// One of the raw values of an enum; nil if the field is missing.
    mutating func choice<Word: RawRepresentable<String> & CaseIterable>(
        _ fields: DocumentReader.Fields,
        _ field: String,
        _ what: String
    ) -> Word? {
        choice(fields, field, what, among: Word.allCases.map(\.rawValue)).flatMap { Word(rawValue: $0) }
    }

    /// A list of `key=value`.
    mutating func labels(_ fields: DocumentReader.Fields, _ field: String, reserved: Bool) -> Labels {
        var labels = Labels()
        for (text, place) in limitedStrings(fields, field, of: "strings such as \"env=prod\"") {
            guard let (key, value) = Labels.split(text) else {
                report(place, "invalid label \(quoted(text)): use KEY=value, such as \"env=prod\"")
                continue
            }
            guard check(labelKey: key, value: value, place, reserved: reserved) else { continue }
            if labels[key] != nil {
                report(place, "the label \(quoted(key)) is given twice; keep one")
            }
            labels[key] = value
        }
        return labels
    }

    /// Checks one label.
    ///
    /// - Parameter reserved: Whether to reject the keys that the daemon reserves for container labels.
    mutating func check(labelKey key: String, value: String, _ place: DocumentReader.Place, reserved: Bool) -> Bool {
        var problem: String?
        // As in Docker, the key of a container label may contain spaces.
        let scalars = key.unicodeScalars.filter { !reserved || $0 != " " }
        if scalars.contains(where: { $0.properties.isWhitespace || $0.value < 0x20 }) {
            problem = "the label key \(quoted(key)) contains white space or a control character; remove it"
        } else if key.utf8.count + value.utf8.count > Labels.maximumBytes {
            let bytes = key.utf8.count + value.utf8.count
            problem = "the label \(quoted(key)) has \(bytes) bytes; the limit is \(Labels.maximumBytes)"
        } else if reserved, let prefix = ["stellar.io/", "containerd.io/"].first(where: { key.hasPrefix($0) }) {
            problem =
                "the label \(quoted(key)) is reserved for the daemon; use a key that does not begin with \(prefix)"
        }
        if let problem { report(place, problem) }
        return problem == nil
    }

    /// A list of at most ``AppFile/maximumListLength`` strings.
    mutating func limitedStrings(
        _ fields: DocumentReader.Fields,
        _ field: String,
        of what: String = "strings"
    ) -> [(text: String, place: DocumentReader.Place)] {
        let strings = reader.strings(fields, field, of: what)
        return withinLimit(strings, fields, field) ? strings : []
    }

    /// Whether the list is short enough; reports a list that is too long.
    mutating func withinLimit<Element>(
        _ elements: [Element],
        _ fields: DocumentReader.Fields,
        _ field: String
    ) -> Bool {
        guard reader.appliesLimits, elements.count > AppFile.maximumListLength else { return true }
        tooMany(elements.count, "entries", AppFile.maximumListLength, fields.path(field), fields.offset(field))
        return false
    }

    private mutating func tooMany(_ count: Int, _ what: String, _ limit: Int, _ path: String, _ offset: Int) {
        reader.report(path, at: offset, "has \(count) \(what); the limit is \(limit)")
    }
}
