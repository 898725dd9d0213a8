import StellarCompose
import StellarCore
import StellarYAML
import Testing

@Suite struct ComposeLoaderTests {
    private func load(_ yaml: String, others: [String: String] = [:]) -> ComposeModel {
        LoaderFixture(testDescription: "", files: others.merging(["compose.yaml": yaml]) { $1 }).load()
    }

    private func messages(of project: ComposeModel, _ severity: Diagnostic.Severity = .error) -> [String] {
        project.diagnostics.filter { $0.severity == severity }.map { diagnostic in
            [diagnostic.offset.map(project.sources.position) ?? "", diagnostic.path, diagnostic.message]
                .filter { !$0.isEmpty }.joined(separator: ": ")
        }
    }

    private func expect(_ project: ComposeModel, toEqual yaml: String) throws {
        let expected = try YAMLReader.read(Array(yaml.utf8), maximumSize: .max)
        #expect(messages(of: project) == [])
        #expect(differences(actual: project.root.leaves(), expected: expected.leaves()) == [])
    }

    private func expect(_ project: ComposeModel, toFailWith starts: [String]) {
        let actual = messages(of: project)
        #expect(actual.count == starts.count && zip(actual, starts).allSatisfy { $0.hasPrefix($1) }, "\(actual)")
    }

    @Test(arguments: LoaderFixture.all) func loads(fixture: LoaderFixture) throws {
        try expect(fixture.load(), toEqual: fixture.expected)
    }

    @Test func anIncludedProjectGetsItsOwnVariablesInStepsAndConfigs() throws {
        let included = "services: {db: {pre_start: [{environment: [TOKEN]}]}}\nconfigs: {site: {environment: TOKEN}}"
        try expect(
            load("include: [db/compose.yaml]", others: ["db/compose.yaml": included, "db/.env": "TOKEN=abc"]),
            toEqual: "services: {db: {pre_start: [{environment: {TOKEN: abc}}]}}\nconfigs: {site: {content: abc}}"
        )
    }

    @Test func keepsWhatComposeRewritesOrRefuses() throws {
        let project = load(
            """
            services:
              web:
                environment: {A: 010, B: 1.10, C: 0x1F, D: 1e3, E: 2024-01-01, F: '${TOKEN:-${U:?unused}}'}
                volumes: [undeclared:/a, {type: bind, source: b, target: /b, content: text}]
                unknown: [1]
                pre_start: [{command: a b, environment: [TOKEN]}]
            x-jobs: {backup: {extends: plain, command: a b, triggers: {schedule: daily}}, plain: {image: x}}
            configs: {site: {environment: TOKEN}}
            secrets: {token: {environment: TOKEN}}
            """,
            others: [".env": "TOKEN=t"]
        )
        try expect(
            project,
            toEqual: """
                services:
                  web:
                    environment: {A: "010", B: "1.10", C: "0x1F", D: "1e3", E: "2024-01-01", F: t}
                    volumes: [{type: volume, source: undeclared, target: /a}, {type: bind, source: ./b, target: /b, content: text}]
                    unknown: [1]
                    pre_start: [{command: [a, b], environment: {TOKEN: t}}]
                x-jobs: {backup: {image: x, command: [a, b], triggers: {schedule: daily}}, plain: {image: x}}
                configs: {site: {content: t}}
                secrets: {token: {environment: TOKEN}}
                """
        )
        #expect(project.environment["TOKEN"] == "t")
    }

    /// Compose 5 does this and Compose 2 does not, so it cannot be part of a fixture.
    @Test func expandsTabsAndLineBreaksInCommands() throws {
        let project = load(#"services: {web: {command: a\tb "c\nd" 'e\nf'}}"#)
        try expect(project, toEqual: #"services: {web: {command: ["a\tb", "c\nd", 'e\nf']}}"#)
    }

    @Test func findsTheFileInAParentDirectory() {
        let files = MemoryFiles(contents: [
            "/My_Proj.1/compose.yaml": "services: {web: {image: $A$B}}", "/My_Proj.1/.env": "A=a",
            "/My_Proj.1/src/": "",
        ])
        let project = ComposeLoader(workingDirectory: "/My_Proj.1/src", environment: [:], files: files).load()
        #expect(project.name == "my_proj1")
        #expect(project.directory == "/My_Proj.1")
        #expect(messages(of: project, .warning).map { $0.prefix(39) } == ["../compose.yaml:1:25: the variable B is"])
        let nothing = ComposeLoader(workingDirectory: "/other", environment: [:], files: files).load()
        expect(nothing, toFailWith: ["there is no compose.yaml"])
        #expect(nothing.root.value == .null)
    }

    @Test func readsItsSettingsFromVariables() throws {
        let project = load(
            "invalid",
            others: [
                ".env": "COMPOSE_FILE=a.yaml:b.yaml\nCOMPOSE_PROFILES=x,y\nCOMPOSE_PROJECT_NAME=named",
                "a.yaml": "services: {a: {image: a, profiles: [y]}}",
                "b.yaml": "services: {b: {image: b}, c: {image: c, profiles: [z]}}",
            ]
        )
        try expect(project, toEqual: "services: {a: {image: a}, b: {image: b}}")
        #expect(project.name == "named")
    }

    @Test func readsStandardInputAndChecksTheProjectName() {
        var loader = ComposeLoader(
            workingDirectory: "/a",
            environment: [:],
            files: MemoryFiles(contents: ["-": "a: ${"])
        )
        loader.paths = ["-"]
        loader.projectName = "My App"
        expect(
            loader.load(),
            toFailWith: ["invalid project name \"My App\"", "stdin:1:4: a: invalid variable reference"]
        )
    }

    @Test func listsUnsetVariablesInOneWarning() {
        let project = load(
            "services: {web: {image: $B$A$B, user: '${C:-c}', env_file: a.env}}",
            others: ["a.env": "X=$D"]
        )
        #expect(
            messages(of: project, .warning).map { $0.prefix(52) } == [
                "compose.yaml:1:25: the variables A, B, D are not set"
            ]
        )
    }

    @Test func reportsAllProblemsWithTheirPositions() {
        let project = load(
            """
            services:
              web:
                image: ${TAG:?choose a tag}
                user: ${V/x/y}
                command: echo a && ls
                entrypoint: echo 'a
                ports: [http, "1-2:1-3", 80/quic, "70000:80"]
                volumes: [":/a", {type: volume}]
                environment: [{A: b}]
                env_file: [missing.env, bad.env]
                depends_on: [nothing, off]
              off: {profiles: [off]}
              a: {extends: b}
              b: {extends: a}
              c: {extends: nothing}
            include: [compose.yaml/.., "https://example.com/compose.yaml"]
            """,
            others: ["bad.env": "A=1\nhunter 2\nB='hunter"]
        )
        expect(
            project,
            toFailWith: [
                "compose.yaml:3:12: services.web.image: the required variable TAG has no value (\"choose a tag\")",
                "compose.yaml:4:11: services.web.user: invalid variable reference",
                "compose.yaml:5:14: services.web.command: the command is not run by a shell",
                "compose.yaml:6:17: services.web.entrypoint: the command has an unclosed quote",
                "compose.yaml:7:13: services.web.ports[0]: invalid container port",
                "compose.yaml:7:19: services.web.ports[1]: the port ranges",
                "compose.yaml:7:30: services.web.ports[2]: invalid protocol",
                "compose.yaml:7:39: services.web.ports[3]: invalid host port",
                "compose.yaml:8:15: services.web.volumes[0]: invalid mount",
                "compose.yaml:8:22: services.web.volumes[1]: the mount has no target",
                "compose.yaml:9:19: services.web.environment[0]: expected NAME=value",
                "compose.yaml:16:11: include[0]: cannot read .",
                "compose.yaml:16:28: include[1]: remote compose files are not supported",
                "compose.yaml:13:16: services.a.extends: this reference forms a cycle",
                "compose.yaml:14:16: services.b.extends: this reference forms a cycle",
                "compose.yaml:15:16: services.c.extends: there is no service \"nothing\"",
                "compose.yaml:10:16: services.web.env_file[0]: cannot read missing.env",
                "bad.env:2:1: expected NAME=value",
                "bad.env:3:1: the value of B has no closing quote",
                "compose.yaml:11:18: services.web.depends_on: there is no service \"nothing\"",
                "compose.yaml:11:27: services.web.depends_on: the service \"off\" is not in an active profile",
            ]
        )
        #expect(!messages(of: project).joined().contains("hunter"))
    }

    @Test func positionsPointIntoTheFileThatSetTheValue() {
        let project = load(
            "services: {web: {image: a}}",
            others: ["compose.override.yaml": "\nservices: {web: {ports: [x]}}"]
        )
        expect(project, toFailWith: ["compose.override.yaml:2:26: services.web.ports[0]"])
    }

    @Test func refusesUnusableFiles() {
        let aliasBomb = "a0: &a0 [x, x]\n" + (1...40).map { "a\($0): &a\($0) [*a\($0 - 1), *a\($0 - 1)]\n" }.joined()
        let cases = [
            ("", "the file is empty"),
            ("[a]", "expected a mapping"),
            ("services: {a: {}, a: {}}", "the key \"a\" is given twice"),
            ("services: !secret a", "is not supported"),
            ("a: " + String(repeating: "[", count: 100_000), "nested more than"),
            (aliasBomb, "the document expands to more than"),
        ]
        for (yaml, message) in cases {
            let project = load(yaml)
            expect(project, toFailWith: ["compose.yaml:"])
            #expect(messages(of: project).first?.contains(message) == true, "\(message)")
            #expect(project.root.value == .null)
        }
    }

    @Test func refusesASubpathInTheShortSyntax() {
        let text = "services: {a: {image: x, volumes: ['v:/d:subpath=www']}}"
        expect(load(text), toFailWith: ["compose.yaml:1:36: services.a.volumes[0]: a subpath needs the long syntax"])
    }

    @Test func refusesAHugeFile() {
        let text = String(repeating: String(repeating: "#", count: 1024), count: 100 << 10)
        expect(load(text), toFailWith: ["cannot read compose.yaml: it is larger than"])
    }

    @Test func limitsWhatAProjectExpandsTo() {
        let doubling = "V0=0123456789\n" + (1...60).map { "V\($0)=$V\($0 - 1)$V\($0 - 1)\n" }.joined()
        let copies = (0..<100).map { "s\($0): {extends: base}" }.joined(separator: ", ")
        let includes =
            (0..<25).map { ("\($0).yaml", "include: [\($0 + 1).yaml, \($0 + 1).yaml]") } + [("25.yaml", "{}")]
        let projects = [
            load("services: {web: {image: $V60}}", others: [".env": doubling]),
            load("services: {base: {image: \(String(repeating: "x", count: 1 << 19))}, \(copies)}"),
            load("include: [0.yaml]", others: Dictionary(uniqueKeysWithValues: includes)),
        ]
        for project in projects {
            #expect(messages(of: project).map { $0.hasSuffix("the project expands to more than 32 MiB") } == [true])
            #expect(project.root.value == .null)
        }
        let nested = String(repeating: "${A:-", count: 1000) + String(repeating: "}", count: 1000)
        expect(load("a: \(nested)"), toFailWith: ["compose.yaml:1:4: a: variables are nested more than"])
        expect(
            load("include: [compose.yaml]"),
            toFailWith: ["compose.yaml:1:11: include[0]: this reference forms a cycle"]
        )
    }
}
