import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCompose

/// Compares ``MergedProject`` with `docker-compose config --format json`: on the fixtures, on generated projects, and on every
/// compose file under the directory in `STELLAR_COMPOSE_CORPUS`. ``Comparison`` removes the differences that `json` documents.
///
/// These differences would show up in the comparison, but are intended:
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
        try await expectEqual(compareOnDisk(fixture), true)
    }

    /// `STELLAR_COMPOSE_SEEDS` sets the number of projects.
    @Test func agreesOnGeneratedProjects() async throws {
        let count = variable("STELLAR_COMPOSE_SEEDS").flatMap { UInt64($0) } ?? 80
        var accepted: UInt64 = 0
        for seed in 1...count {
            var generator = ProjectGenerator(seed: seed)
            if try await compareOnDisk(generator.project()) { accepted += 1 }
        }
        #expect(accepted > count * 3 / 4)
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

    private func compareOnDisk(_ fixture: LoaderFixture) async throws -> Bool {
        try await TemporaryDirectory.with { top in
            for (name, text) in fixture.files {
                let path = "\(top)/project/\(name)"
                try FileManager.default.createDirectory(
                    atPath: LexicalPath.parent(of: path),
                    withIntermediateDirectories: true
                )
                try TemporaryDirectory.write(text.utf8, to: path)
            }
            for (name, target) in fixture.links {
                try FileManager.default.createSymbolicLink(
                    atPath: "\(top)/project/\(name)",
                    withDestinationPath: target
                )
            }
            return try await compare(fixture, in: "\(top)/project")
        }
    }

    /// Compares the results, and returns whether Compose accepts the project.
    private func compare(_ fixture: LoaderFixture, in directory: String) async throws -> Bool {
        let program = try await ChildProcess.check("sh", ["-c", "command -v docker-compose"]).dropLast()
        var arguments = ["-i", "-C", directory] + fixture.variables.map { "\($0)=\($1)" } + [String(program)]
        for (option, values) in [
            ("-f", fixture.paths), ("--env-file", fixture.envFiles), ("--profile", fixture.profiles),
            ("--project-directory", [fixture.projectDirectory].compactMap(\.self)),
        ] {
            arguments += values.flatMap { [option, $0] }
        }
        let result = try await ChildProcess.run("env", arguments + ["config", "--format", "json"])
        var options = ComposeProject.Options(
            files: fixture.paths,
            profiles: fixture.profiles,
            envFiles: fixture.envFiles
        )
        (options.variables, options.allowedPaths) = (fixture.variables, ["/"])
        options.projectDirectory = fixture.projectDirectory
        let project = Result { try MergedProject(directory: directory, options: options) }
        let subject: Comment = "\(fixture.testDescription): \(result.errors)\n\(fixture.listing)"
        guard result.status == 0 else {
            let isLeniency = ["undefined volume", "validating "].contains { result.errors.contains($0) }
            #expect((try? project.get()) == nil || isLeniency, subject)
            return false
        }
        let problems: [String]
        do { problems = try Comparison.problems(of: project.get().json, against: result.output) } catch {
            problems = ["\(error)"]
        }
        #expect(problems == [], subject)
        return true
    }
}

private func variable(_ name: String) -> String? {
    ProcessInfo.processInfo.environment[name]
}

private enum Comparison {
    static func problems(of actual: String, against oracle: String) throws -> [String] {
        let expected = try leaves(of: oracle.replacing("$$", with: "$"))
        var found = try leaves(of: actual)
        for (path, text) in found {
            if isFreeForm(path), let other = expected[path], let value = number(text), value == number(other) {
                found[path] = other
            }
            if path[0] == "configs", path.last == "content", expected[path] == nil { found[path] = nil }
        }
        return differences(actual: found, expected: expected)
    }

    private static func leaves(of json: String) throws -> [[String]: String] {
        var root = try JSONReader.read(Array(json.utf8), maximumSize: .max)
        root[key: "services"] = Located(root, path: "")["services"]?.mapMembers { $1.mapMembers(comparable) }
        return root.leaves().filter { path, value in
            let isEmpty = [.bool(false), .number("0"), .string(""), .string("0")].contains(value)
            return isFreeForm(path) || !isEmpty && !path.contains { $0.hasPrefix("x-") }
        }
        .compactMapValues { value in
            if case .string(let text) = value { "\"\(text)" } else { JSONNode(value).scalarText }
        }
    }

    private static func isFreeForm(_ path: [String]) -> Bool {
        path[0] == "services"
            && path.dropLast().last.map(["environment", "labels", "args", "command"].contains) == true
    }

    private static func comparable(key: String, _ value: Located) -> JSONNode? {
        switch key {
        // Compose prints these from a map.
        case "extra_hosts":
            return value.node.with(.array(value.items.map(\.node).sorted { $0.scalarText ?? "" < $1.scalarText ?? "" }))
        case "build", "deploy", "placement": return value.mapMembers(comparable)
        // Compose keeps the duplicates that a merge makes here.
        case "cache_from", "constraints":
            return value.node.with(.array(Merge.unique(value.items.map(\.node), by: \.scalarText)))
        case "networks":
            return value.mapMembers { $1.node.with(members: ["joined": .bool(true), "as": $1.node.value]) }
        case "secrets", "configs":
            return value.mapItems { grant in
                var node = grant.node
                let target = (node[key: "target"] ?? node[key: "source"])?.scalarText ?? ""
                node[key: "target"] = node.with(
                    .string(LexicalPath.absolute(target, in: key == "secrets" ? "/run/secrets" : "/"))
                )
                return node
            }
        default: return value.node
        }
    }

    /// A quoted number as YAML 1.1 reads it.
    private static func number(_ quoted: String) -> Double? {
        let text = String(quoted.dropFirst())
        return text.hasPrefix("0")
            ? Int(text, radix: 8).map(Double.init) ?? Double(text) : Double(text.filter { $0 != "_" })
    }
}
