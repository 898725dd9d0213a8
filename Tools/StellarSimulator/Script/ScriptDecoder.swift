import StellarCore

/// Decodes a ``FailureScript`` from JSON. Like the app file decoder, it reports all errors at once.
struct ScriptDecoder {
    /// The maximum duration of a script. Simulating an hour on a few nodes takes several seconds.
    private static let longest = Duration.seconds(6 * 3600)
    /// How long to run after the last step if the script sets no duration, so that rescheduling and rollouts can
    /// finish.
    private static let aftermath = Duration.seconds(120)
    private static let actions =
        FailureScript.NodeChange.allCases.map(\.rawValue) + ["create", "scale", "delete", "crash"]

    var reader = DocumentReader()
    var script = FailureScript()
    let file: (String) -> [UInt8]?

    /// Decodes a script. `file` returns the contents of an app file that the script refers to, or nil if it is
    /// unreadable.
    static func decode(_ bytes: [UInt8], file: @escaping (String) -> [UInt8]?) throws(AppFileErrors) -> FailureScript {
        var decoder = ScriptDecoder(file: file)
        do {
            decoder.read(try JSONReader.read(bytes, maximumSize: AppFile.maximumSize))
        } catch {
            decoder.reader.report("", at: error.offset, error.message)
        }
        let errors = decoder.reader.errors(in: bytes)
        guard errors.isEmpty else { throw AppFileErrors(errors) }
        return decoder.script
    }

    private mutating func read(_ root: JSONNode) {
        let known = ["seed", "duration", "nodes", "apps", "failing_images", "script"]
        guard let fields = reader.object(root, "", of: "a scenario", known: known) else { return }
        script.seed = reader.integer(fields, "seed", "a seed", in: 0 ... .max) ?? script.seed
        for place in reader.list(fields, "nodes", of: "nodes") { addNode(place) }
        if !(1...ClusterSimulation.maximumNodes).contains(script.nodes.count) {
            report(
                fields,
                "nodes",
                "a scenario needs 1 to \(ClusterSimulation.maximumNodes) nodes, such as {\"name\": \"a\"}"
            )
        }
        script.apps = reader.list(fields, "apps", of: "apps").compactMap { app($0.node, $0.path) }
        for (text, place) in reader.strings(fields, "failing_images") {
            guard let image = ImageReference(text) else {
                reader.report(place.path, at: place.node.offset, "is not a valid image name")
                continue
            }
            script.failingImages.insert(image.description)
        }
        script.steps = reader.list(fields, "script", of: "steps").compactMap { step($0) }.sorted { $0.time < $1.time }
        let last = script.steps.last?.time ?? .zero
        script.duration =
            reader.duration(fields, "duration", in: max(last, .seconds(1))...Self.longest) ?? last + Self.aftermath
    }

    private mutating func report(_ fields: DocumentReader.Fields, _ name: String, _ message: String) {
        reader.report(fields.path(name), at: fields.offset(name), message)
    }

    private mutating func addNode(_ place: DocumentReader.Place) {
        guard
            let fields = reader.object(
                place.node,
                place.path,
                of: "a node",
                known: ["name", "labels", "cpus", "memory"]
            )
        else { return }
        var node = Node(id: reader.string(fields, "name") ?? "", capacity: SimulatedDaemon.largeMachine)
        if let problem = Name.problem(with: node.id) { report(fields, "name", problem) }
        if script.nodes.contains(where: { $0.id == node.id }) { report(fields, "name", "another node has this name") }
        for (text, _) in reader.strings(fields, "labels") {
            guard let (key, value) = Labels.split(text) else {
                report(fields, "labels", "write each as key=value")
                continue
            }
            node.labels[key] = value
        }
        if let cpus = reader.integer(fields, "cpus", "a number of CPUs", in: 1...4096) {
            node.capacity?.cpuMillis = .init(cpus * 1000)
        }
        if let text = reader.string(fields, "memory") {
            do { node.capacity?.memory = try HumanSize.parse(text) } catch {
                report(fields, "memory", "is not a size such as \"8GB\"")
            }
        }
        script.nodes.append(node)
    }

    /// Decodes an app that is given either inline or as the path of an app file.
    private mutating func app(_ node: JSONNode, _ path: String) -> App? {
        do {
            guard case .string(let name) = node.value else { return try AppFile.decode(node) }
            if let bytes = file(name) { return try AppFile.parse(bytes) }
            reader.report(path, at: node.offset, "cannot read \(name); paths are relative to the scenario's directory")
        } catch {
            for error in error.errors { reader.report(path, at: node.offset, "\(error)") }
        }
        return nil
    }

    private mutating func step(_ place: DocumentReader.Place) -> FailureScript.Step? {
        guard
            let fields = reader.object(
                place.node,
                place.path,
                of: "a step",
                known: ["at", "on", "replicas"] + Self.actions
            )
        else { return nil }
        let names = Self.actions.filter { fields.node($0) != nil }
        guard names.count == 1, fields.node("at") != nil else {
            reader.report(
                place.path,
                at: place.node.offset,
                "a step needs \"at\" and one of \(Self.actions.joined(separator: ", "))"
            )
            return nil
        }
        if (fields.node("replicas") != nil) != (names[0] == "scale") {
            report(fields, "replicas", "is required for \"scale\", and is not allowed in other steps")
        }
        let time = reader.duration(fields, "at", in: .zero...Self.longest)
        return action(names[0], fields).map { .init(time: time ?? .zero, action: $0) }
    }

    private mutating func action(_ name: String, _ fields: DocumentReader.Fields) -> FailureScript.Action? {
        let on = reader.string(fields, "on").flatMap { nodes($0, fields, "on").first }
        switch name {
        case "create":
            return fields.node(name).flatMap { app($0, fields.path(name)) }.map { .command(.create($0), on: on) }
        case "delete": return reader.string(fields, name).map { .command(.delete($0), on: on) }
        case "scale":
            let count =
                reader.integer(fields, "replicas", "a number of replicas", in: 0...UInt64(AppFile.maximumReplicas)) ?? 0
            return reader.string(fields, name).map { .command(.scale($0, replicas: Int(count)), on: on) }
        default: break
        }
        if on != nil { report(fields, "on", "is only allowed with create, scale and delete") }
        if let change = FailureScript.NodeChange(rawValue: name) {
            return .nodes(change, Set(reader.strings(fields, name).flatMap { nodes($0.text, fields, name) }).sorted())
        }
        if let id = reader.string(fields, name).flatMap({ ContainerID($0) }) { return .crash(id) }
        report(fields, name, "is not a replica such as \"shop.web.0\"")
        return nil
    }

    /// Returns the indices of the nodes whose name or one of whose labels equals `text`.
    private mutating func nodes(_ text: String, _ fields: DocumentReader.Fields, _ name: String) -> [Int] {
        let found = script.nodes.indices.filter {
            script.nodes[$0].id == text || script.nodes[$0].labels.list.contains(text)
        }
        if found.isEmpty { report(fields, name, "no node has the name or the label \"\(text)\"") }
        return found
    }
}
