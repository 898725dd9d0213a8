import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCompose

/// Compares the loader with `docker-compose config --format json`, on the fixtures and on every compose file under the
/// directory in `STELLAR_COMPOSE_CORPUS`.
///
/// These differences are intended, and ``Comparison`` removes them:
/// - Numbers in `environment` and `labels` stay as written. Compose turns `1.10` into `1.1`, and `022` into `18`.
/// - Sizes, durations, file modes and other scalars stay as written, because the translator parses them.
/// - Paths stay relative, `$` is not escaped, and a port range stays one entry.
/// - The target of a secret or a config is always an absolute path.
/// - Extensions, `version`, unused resources and empty or default values are kept.
/// - The default network, Dockerfile and port mode, and the full names of resources are not added.
/// - Unset variables, `profiles` and optional dependencies on inactive services are removed.
///
/// These differences would show up in the comparison, but are also intended:
/// - Unknown keys, undeclared volumes and line breaks in `${NAME:-default}` are accepted.
/// - A command with a shell operator is an error. Compose silently cuts it off there.
/// - Remote files in `include` and `extends` are an error.
/// - `!reset` removes a variable even if the earlier file has its `environment` as a list.
/// - A volume can have a one-letter name. Compose reads `v:/data` as a Windows path.
@Suite(
    .tags(.needsNewest),
    .enabled(
        if: variable("STELLAR_NEWEST") ?? variable("STELLAR_COMPOSE_CORPUS") != nil,
        "needs STELLAR_NEWEST (the test runner sets it)"
    ),
    .requires(.compose)
)
struct ComposeOracleTests {
    @Test(arguments: LoaderFixture.all) func agrees(on fixture: LoaderFixture) async throws {
        try await TemporaryDirectory.with { directory in
            for (name, text) in fixture.files {
                let path = "\(directory)/\(name)"
                try FileManager.default.createDirectory(
                    atPath: LexicalPath.parent(of: path),
                    withIntermediateDirectories: true
                )
                try TemporaryDirectory.write(text.utf8, to: path)
            }
            let isAccepted = try await compare(fixture, in: directory)
            #expect(isAccepted)
        }
    }

    @Test(.enabled(if: variable("STELLAR_COMPOSE_CORPUS") != nil, "needs STELLAR_COMPOSE_CORPUS"))
    func agreesOnTheCorpus() async throws {
        let corpus = LexicalPath.absolute(
            variable("STELLAR_COMPOSE_CORPUS") ?? "",
            in: FileManager.default.currentDirectoryPath
        )
        let paths = try FileManager.default.subpathsOfDirectory(atPath: corpus)
            .filter { ComposeLoader.defaultNames.contains(String($0.split(separator: "/").last ?? "")) }
        var accepted = 0
        for directory in Set(paths.map { LexicalPath.parent(of: "\(corpus)/\($0)") }).sorted()
        where try await compare(LoaderFixture(testDescription: directory, files: [:]), in: directory) {
            accepted += 1
        }
        print("Compose accepts \(accepted) of \(paths.count) files")
        #expect(accepted > 0)
    }

    /// Compares the results, and returns whether Compose accepts the project.
    private func compare(_ fixture: LoaderFixture, in directory: String) async throws -> Bool {
        let program = try await ChildProcess.check("sh", ["-c", "command -v docker-compose"]).dropLast()
        var arguments = ["-i", "-C", directory] + fixture.variables.map { "\($0)=\($1)" } + [String(program)]
        for (option, values) in [
            ("-f", fixture.paths), ("--env-file", fixture.envFiles), ("--profile", fixture.profiles),
        ] {
            arguments += values.flatMap { [option, $0] }
        }
        let result = try await ChildProcess.run("env", arguments + ["config", "--format", "json"])
        let project = fixture.load(in: directory, from: DiskFiles())
        let errors = project.diagnostics.filter { $0.severity == .error }.map(\.message)
        guard result.status == 0 else {
            let isLeniency = ["undefined volume", "validating "].contains { result.errors.contains($0) }
            #expect(!errors.isEmpty || isLeniency, "\(fixture.testDescription): \(result.errors)")
            return false
        }
        let comparison = Comparison(
            project: project,
            oracle: try JSONReader.read(Array(result.output.utf8), maximumSize: .max)
        )
        let problems = errors + comparison.problems
        #expect(problems.isEmpty, "\(fixture.testDescription)")
        return true
    }
}

private func variable(_ name: String) -> String? {
    ProcessInfo.processInfo.environment[name]
}

private struct DiskFiles: ProjectFiles {
    func kind(of path: String) -> ProjectFileKind? {
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        return (try? FileManager.default.contentsOfDirectory(atPath: path)) == nil ? .file : .directory
    }

    func read(_ path: String, limit: Int) throws -> [UInt8] {
        Array(try Data(contentsOf: URL(filePath: path)))
    }
}

/// Brings the loader's result and Compose's into the same form.
private struct Comparison {
    let project: ComposeModel
    let oracle: JSONNode

    var problems: [String] {
        var root = project.root
        root[key: "name"] = root.with(.string(project.name))
        var actual = leaves(of: root, isOracle: false)
        let expected = leaves(of: oracle, isOracle: true)
        for (path, text) in actual {
            if let other = expected[path] {
                if text != other, isSameValue(text, as: other, at: path) { actual[path] = other }
            } else if isOmitted(text, at: path) {
                actual[path] = nil
            }
        }
        return differences(
            actual: actual,
            expected: expected.filter { actual[$0.key] != nil || !isAdded($0.value, at: $0.key) }
        )
    }

    private func leaves(of root: JSONNode, isOracle: Bool) -> [[String]: String] {
        var root = root
        root[key: "services"] = Located(root, path: "")["services"]?.mapMembers { $1.mapMembers(comparable) }
        func unescaped(_ text: String) -> String {
            isOracle && text.utf8.contains(0x24) ? text.replacing("$$", with: "$") : text
        }
        let leaves = root.leaves().compactMapValues { JSONNode($0).scalarText }
            .filter { path, _ in path[0] != "version" && (isFreeForm(path) || !path.contains { $0.hasPrefix("x-") }) }
        return Dictionary(uniqueKeysWithValues: leaves.map { ($0.map(unescaped), unescaped($1)) })
    }

    private func isFreeForm(_ path: [String]) -> Bool {
        path[0] == "services"
            && path.dropLast().last.map(["environment", "labels", "args", "command"].contains) == true
    }

    private func comparable(key: String, _ value: Located) -> JSONNode? {
        switch key {
        case "ports": return value.node.with(.array(value.items.flatMap { singlePorts($0.node) }))
        case "extra_hosts":
            return value.node.with(.array(value.items.map(\.node).sorted { $0.scalarText ?? "" < $1.scalarText ?? "" }))
        case "networks":
            return value.mapMembers {
                $0 == "default" ? $1.node : $1.node.with(members: ["joined": .bool(true), "as": $1.node.value])
            }
        case "devices":
            return value.mapItems { device in
                let parts = ["source", "target", "permissions"].compactMap { device.node[key: $0]?.scalarText }
                return parts.isEmpty ? device.node : device.node.with(.string(parts.joined(separator: ":")))
            }
        case "depends_on":
            return value.mapMembers {
                project.root[key: "services"]?[key: $0] == nil && $1["required"]?.node.value == .bool(false)
                    ? nil : $1.node
            }
        case "secrets", "configs":
            return value.mapItems { grant in
                var node = grant.node
                let target = (node[key: "target"] ?? node[key: "source"])?.scalarText ?? ""
                node[key: "target"] = node.with(
                    .string(LexicalPath.absolute(target, in: key == "secrets" ? "/run/secrets" : "/"))
                )
                return node
            }
        case "profiles": return nil
        default: return value.node
        }
    }

    private func singlePorts(_ port: JSONNode) -> [JSONNode] {
        func bounds(_ key: String) -> [Int] {
            port[key: key]?.scalarText?.split(separator: "-").compactMap { Int($0) } ?? []
        }
        guard bounds("target").count == 2 else { return [port] }
        return (0...bounds("target")[1] - bounds("target")[0]).map { index in
            var single = port
            for key in ["target", "published"] {
                single[key: key] = bounds(key).first.map { JSONNode(.number("\($0 + index)")) }
            }
            return single
        }
    }

    private func isSameValue(_ text: String, as other: String, at path: [String]) -> Bool {
        if let number = Self.number(text), number == Self.number(other) { return true }
        if isFreeForm(path) { return false }
        let key = path[path.count - 1]
        if ["source", "file", "context"].contains(key) {
            return LexicalPath.absolute(text, in: project.directory) == LexicalPath.absolute(other, in: "/")
        }
        if ["interval", "timeout", "period", "delay", "window", "monitor"].contains(where: key.hasSuffix) {
            return Self.quantity(text, units: Self.seconds) == Self.quantity(other, units: Self.seconds)
        }
        if key.hasPrefix("mem") || key.hasSuffix("size") {
            return Self.quantity(text, units: Self.bytes) == Double(other)
        }
        return other == "true" && ["yes", "on", "y", "true"].contains(text.lowercased())
    }

    /// Whether Compose leaves the value out: a zero value, a default, or a resource that no service uses.
    private func isOmitted(_ text: String, at path: [String]) -> Bool {
        if isFreeForm(path) { return false }
        if path[0] != "services", path.count > 2, oracle[key: path[0]]?[key: path[1]] == nil { return true }
        return path.last == "create_host_path" ? text == "true" : ["", "0", "false", "no"].contains(text)
    }

    /// Whether Compose adds the value by itself.
    private func isAdded(_ text: String, at path: [String]) -> Bool {
        if path[0] != "services" { return path.count == 3 && path[2] == "name" && text.hasSuffix(path[1]) }
        return path.suffix(2) == ["build", "dockerfile"] && text == "Dockerfile"
            || path.count == 5 && path[2] == "ports" && path[4] == "mode" && text == "ingress"
            || path.count == 5 && path[2] == "depends_on" && path[4] == "restart"
    }

    private static let seconds = ["ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "": 1]
    private static let bytes = [
        "": 1, "b": 1, "k": 0x1p10, "kb": 0x1p10, "m": 0x1p20, "mb": 0x1p20, "g": 0x1p30, "gb": 0x1p30,
    ]

    private static func quantity(_ text: String, units: [String: Double]) -> Double {
        text.lowercased().matches(of: /([0-9.]+) ?([a-z]*)/)
            .reduce(0) { $0 + (Double($1.1) ?? .nan) * (units[String($1.2)] ?? .nan) }
    }

    /// A number as YAML 1.1 reads it.
    private static func number(_ text: String) -> Double? {
        text.hasPrefix("0") ? Int(text, radix: 8).map(Double.init) ?? Double(text) : Double(text.filter { $0 != "_" })
    }
}
