import StellarCore

/// The routers, services and middlewares that a project's labels define. As in Traefik, all services share their names.
struct TraefikLabels {
    struct Definition {
        /// The first of its labels.
        var label: ComposeValue
        /// The compose services that have its labels.
        var owners: [ComposeValue] = []
        /// The labels, by the rest of their key in lower case, such as `tls.certresolver`.
        var options: [String: ComposeValue] = [:]
        /// Whether an option is given twice with different values.
        var hasConflict = false
    }

    /// The definitions by kind, such as `routers`, and by name.
    private var definitions: [String: [String: Definition]] = [:]

    static func labels(of service: ComposeValue) -> [ComposeValue] {
        [service["labels"], service["deploy"]?["labels"]].flatMap { $0?.entries ?? [] }
            .filter { $0.key.lowercased().hasPrefix("traefik.") }
    }

    init(of services: [ComposeValue]) {
        for service in services {
            for label in Self.labels(of: service) {
                let parts = label.key.lowercased().split(separator: ".", maxSplits: 4).map(String.init)
                guard parts.count == 5, parts[1] == "http" else { continue }
                var definition = definitions[parts[2]]?.removeValue(forKey: parts[3]) ?? Definition(label: label)
                if definition.owners.last?.key != service.key { definition.owners.append(service) }
                if let old = definition.options.updateValue(label, forKey: parts[4]), old.text != label.text {
                    definition.hasConflict = true
                }
                definitions[parts[2], default: [:]][parts[3]] = definition
            }
        }
    }

    /// The definitions of a kind, in order of their names.
    func all(_ kind: String) -> [(key: String, value: Definition)] {
        definitions[kind, default: [:]].sorted { $0.key < $1.key }
    }

    /// Looks up a reference; nil if the labels do not define it, as for `auth@file`, or define it in two ways.
    func find(_ reference: String, in kind: String) -> Definition? {
        let name = reference.lowercased().replacing("@docker", with: "").replacing("@swarm", with: "")
        return definitions[kind]?[name].flatMap { $0.hasConflict ? nil : $0 }
    }
}

extension String {
    /// The items of a list in a Traefik option.
    var traefikList: [String] {
        split(separator: ",").map { $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }
            .filter { !$0.isEmpty }
    }
}

extension ComposeValue {
    /// The value as Go's `strconv.ParseBool` reads it.
    var isTraefikTrue: Bool { ["true", "t", "1"].contains(text.lowercased()) }
}
