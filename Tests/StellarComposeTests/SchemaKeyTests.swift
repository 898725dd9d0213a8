import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCompose

/// Takes every key of Docker Compose's own schema, in each of its forms. It must change the app, or get an error or a warning.
@Suite(
    .tags(.needsNewest),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)")
)
struct SchemaKeyTests {
    /// The keys that have no effect, with everything in them.
    private static let withoutEffect = [
        // For Docker Compose's own commands, for Windows, and for SELinux labels, which containers do not get.
        "version", "services.*.develop", "services.*.attach", "services.*.cpu_count", "services.*.cpu_percent",
        "services.*.isolation", "services.*.volumes.[].consistency", "services.*.volumes.[].bind.selinux",
        "networks.*.attachable",
        // Names and labels that no container sees.
        "services.*.deploy.labels", "services.*.ports.[].name", "services.*.ports.[].app_protocol",
        "services.*.volumes.[].volume.labels", "networks.*.labels", "volumes.*.labels", "secrets.*.labels",
        "configs.*.labels", "secrets.*.name", "configs.*.name",
        // A GPU comes with all its capabilities.
        "services.*.gpus.[].capabilities",
        // A secret without a source is always external.
        "secrets.*.external",
    ]

    @Test func noKeyIsSilentlyDropped() throws {
        let path =
            try #require(NewestPrograms.directory) + "/usr/share/gocode/src/github.com/compose-spec/compose-go/schema"
        let schema = try JSONReader.read(
            Array(Data(contentsOf: URL(filePath: "\(path)/compose-spec.json"))),
            maximumSize: .max
        )
        let forms = SchemaWalk(root: schema).forms(of: schema, at: [])
        #expect(forms.count > 400)
        let dropped = forms.filter { !hasEffect($0) }
        let unlisted = dropped.filter { form in !Self.withoutEffect.contains { "\(form.name).".hasPrefix("\($0).") } }
        #expect(unlisted.map { "\($0.name) as \($0.kind)" } == [])
        #expect(Self.withoutEffect.filter { key in !dropped.contains { "\($0.name).".hasPrefix("\(key).") } } == [])
    }

    /// One value may be the default. Two that give the same app without a message show that the key is not read.
    private func hasEffect(_ form: SchemaWalk.Form) -> Bool {
        var outcomes = Set([outcome(of: form.project(with: nil))].compactMap(\.self))
        var silent = 0
        for value in form.values {
            guard let outcome = outcome(of: form.project(with: value)) else { continue }
            silent += 1
            outcomes.insert(outcome)
            if outcomes.count > 1 { return true }
        }
        return silent < min(2, form.values.count)
    }

    /// The input of a deploy; nil if there is an error or a warning.
    private func outcome(of project: JSONNode) -> String? {
        var files = ["compose.yaml": project.text(indented: true)]
        for name in ["one", "two"] {
            files[name] = "FROM=\(name)"
            files["\(name).yaml"] =
                "services: {\(name): {image: \(name)}, base: {image: a, user: \(name), volumes: ['./d:/d'], labels: ['a=${FROM-}']}}"
            files["\(name).d/Dockerfile"] = "FROM scratch"
            files["\(name).d/d/file"] = name
        }
        let disk = MemoryFiles(contents: Dictionary(uniqueKeysWithValues: files.map { ("/shop/\($0)", $1) }))
        let model = ComposeLoader(workingDirectory: "/shop", environment: ["one": "1", "two": "2"], files: disk).load()
        let translation = ComposeTranslation(model, files: disk)
        guard !translation.diagnostics.contains(where: { [.error, .warning].contains($0.severity) }) else { return nil }
        return translation.document.text(indented: false)
            + "\(translation.requirements.map(\.message)) \(translation.fallbacks)"
    }
}

/// Lists the places in a JSON Schema at which a scalar can stand.
private struct SchemaWalk {
    struct Form {
        /// `*` stands for a name that the user chooses, and `[]` for an item of a list.
        var path: [String]
        var kind: String
        var values: [JSONNode.Value]

        var name: String { path.joined(separator: ".") }

        /// A valid project with a value at the path, or without it.
        func project(with value: JSONNode.Value?) -> JSONNode {
            let start =
                SchemaWalk.surroundings.last { "\(name).".hasPrefix("\($0.key).") || $0.key.isEmpty }?.value ?? ""
            var project = SchemaWalk.parse(SchemaWalk.base)
            let added = SchemaWalk.parse(
                path[0] == "services" ? "{services: {web: {image: a, \(start)}}}" : "{\(start)}"
            )
            for member in added.objectMembers ?? [] {
                for inner in member.node.objectMembers ?? [] {
                    project[key: member.name]?[key: inner.name] = inner.node
                }
                if member.node.objectMembers == nil { project[key: member.name] = member.node }
            }
            return set(value, at: path[...], in: project) ?? project
        }

        private func set(_ value: JSONNode.Value?, at rest: ArraySlice<String>, in node: JSONNode?) -> JSONNode? {
            guard let step = rest.first else { return value.map { JSONNode($0) } }
            if step == "[]" {
                return set(value, at: rest.dropFirst(), in: node?.arrayElements?.first).map { JSONNode(.array([$0])) }
            }
            var object = node.flatMap { $0.objectMembers == nil ? nil : $0 } ?? JSONNode(.object([]))
            let owner = path[max(0, rest.startIndex - 1)]
            let key =
                step == "*"
                ? ["services": "web", "ulimits": "nofile", "sysctls": "net.core.somaxconn"][owner] ?? "one" : step
            object[key: key] = set(value, at: rest.dropFirst(), in: object[key: key])
            return object
        }
    }

    private static let base = """
        services: {web: {image: a}, one: {image: b}, two: {image: c, user: d}}
        volumes: {one: {}, two: {}}
        networks: {one: {}, two: {}}
        secrets: {one: {file: one}, two: {file: two}}
        configs: {one: {file: one}, two: {file: two}}
        """

    /// The other keys that a key needs in order to matter. The last match counts.
    private static let surroundings: KeyValuePairs<String, String> = [
        "": "",
        "include.[]": "include: [{path: one.yaml}]",
        "networks": "services: {web: {image: a, networks: [one]}}",
        "volumes": "services: {web: {image: a, volumes: ['one:/v']}}",
        "secrets": "services: {web: {image: a, secrets: [one]}}",
        "secrets.*.environment": "services: {web: {image: a, secrets: [one]}}, secrets: {one: {}}",
        "configs": "services: {web: {image: a, configs: [one]}}",
        "configs.*.external": "services: {web: {image: a, configs: [one]}}, configs: {one: {}}",
        "configs.*.content": "services: {web: {image: a, configs: [one]}}, configs: {one: {}}",
        "configs.*.environment": "services: {web: {image: a, configs: [one]}}, configs: {one: {}}",
        "services.*.build":
            "build: {context: one.d, secrets: [{source: one}], ulimits: {nofile: {soft: 1, hard: 99999999}}}",
        "services.*.configs": "configs: [{source: one}]",
        "services.*.secrets": "secrets: [{source: one}]",
        "services.*.cpu_period": "cpu_quota: 50000",
        "services.*.depends_on": "depends_on: {one: {condition: service_started}}",
        "services.*.depends_on.*.required":
            "depends_on: {one: {condition: service_started}}}, one: {image: b, profiles: [p]",
        "services.*.deploy.resources.reservations.devices":
            "deploy: {resources: {reservations: {devices: [{capabilities: [gpu]}]}}}",
        "services.*.devices": "devices: [{source: /dev/a}]",
        "services.*.env_file": "env_file: [{path: one}]",
        "services.*.env_file.[].required": "env_file: [{path: none}]",
        "services.*.extends": "extends: {file: one.yaml, service: base}",
        "services.*.healthcheck": "healthcheck: {test: a}",
        "services.*.ports": "ports: [{target: 80, published: 8080}]",
        "services.*.ulimits": "ulimits: {nofile: {soft: 1, hard: 100000}}",
        "services.*.volumes": "volumes: [{type: volume, source: one, target: /v}]",
        "services.*.volumes.[].bind": "volumes: [{type: bind, source: /srv/a, target: /v}]",
        "services.*.volumes.[].tmpfs": "volumes: [{type: tmpfs, target: /v}]",
    ]

    private static let texts = [
        "one", "two", "/one", "/two", "one.yaml", "two.yaml", "one.d", "two.d", "a=1", "7", "70000", "90s", "5m",
        "10.0.0.1",
        "true", "false", "host",
    ]

    let root: JSONNode

    private static func parse(_ yaml: String) -> JSONNode {
        let context = LoadContext(files: MemoryFiles(contents: ["/a": yaml]), workingDirectory: "/")
        guard let root = context.parse("/a", for: nil)?.documents.first?.root else {
            Issue.record("not YAML: \(yaml)")
            return JSONNode(.null)
        }
        return root
    }

    func forms(of schema: JSONNode, at path: [String]) -> [Form] {
        if let name = schema[key: "$ref"]?.scalarText?.split(separator: "/").last {
            return root[key: "definitions"]?[key: String(name)].map { forms(of: $0, at: path) } ?? []
        }
        var found = (schema[key: "oneOf"]?.arrayElements ?? []).flatMap { forms(of: $0, at: path) }
        for member in schema[key: "properties"]?.objectMembers ?? [] {
            found += forms(of: member.node, at: path + [member.name])
        }
        for member in schema[key: "patternProperties"]?.objectMembers ?? [] where member.name != "^x-" {
            found += forms(of: member.node, at: path + ["*"])
        }
        if let items = schema[key: "items"] { found += forms(of: items, at: path + ["[]"]) }
        let type = schema[key: "type"]
        let kinds = (type?.arrayElements ?? [type].compactMap(\.self)).compactMap(\.scalarText)
        for kind in kinds {
            let values: [JSONNode.Value] =
                switch kind {
                case "string" where kinds.contains("boolean"): [.string("true"), .string("false")]
                case "string": schema[key: "enum"]?.arrayElements?.map(\.value) ?? Self.texts.map { .string($0) }
                case "number", "integer": [.number("2"), .number("7"), .number("70000"), .number("90000000")]
                case "boolean": [.bool(true), .bool(false)]
                default: []
                }
            if !values.isEmpty { found.append(Form(path: path, kind: kind, values: values)) }
        }
        return found
    }
}
