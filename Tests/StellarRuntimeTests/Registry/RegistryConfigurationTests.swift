import FoundationEssentials
import SeededRandom
import StellarRuntime
import StellarSystem
import StellarTestKit
import Testing

struct RegistryConfigurationTests {
    // MARK: hosts.toml

    @Test func hostsFileIsParsedCompletely() throws {
        let file = try HostsFile(
            parsing: #"""
                # mirrors first
                server = "https://registry-1.docker.io"

                [host."https://mirror.example:5000"]
                  capabilities = ["pull", "resolve"]   # not push
                  ca = "mirror.pem"
                  client = [["/c.pem", "/k.pem"], ["/both.pem", ""]]
                  [host."https://mirror.example:5000".header]
                    x-team = "web"
                    x-many = ['a', "b\u0021"]

                [host.'http://second/path']
                  override_path = true
                  skip_verify = true
                  capabilities = [
                    "pull",
                  ]
                """#,
            file: "/certs.d/docker.io/hosts.toml"
        )
        let mirror = try #require(file.hosts.first)
        #expect(mirror.capabilities == [.pull, .resolve])
        #expect(mirror.authorities == ["/certs.d/docker.io/mirror.pem"])
        #expect(mirror.clients.map(\.key) == ["/k.pem", nil])
        #expect(mirror.headers.map(\.value) == ["web", "a", "b!"])
        #expect(file.hosts.map(\.skipVerify) == [false, true])
        #expect(file.server?.address == "https://registry-1.docker.io")

        let endpoints = RegistryEndpoint.endpoints(for: "docker.io", file: file, plainHTTP: [])
        #expect(
            endpoints.map(\.base) == [
                "https://mirror.example:5000/v2", "http://second/path", "https://registry-1.docker.io/v2",
            ]
        )
        #expect(endpoints.map(\.namespace) == ["docker.io", "docker.io", nil])
    }

    /// A newer containerd has more keys: its file must not stop a pull.
    @Test func unknownKeysAreIgnoredWithAWarning() throws {
        let text = "server = \"x\"\nnew = true\n[host.\"a\"]\ndial_timeout = \"3s\"\n[other]\nx = 1"
        let file = try HostsFile(parsing: text, file: "h.toml")
        #expect(file.hosts.map(\.dialTimeout) == [.seconds(3)] && file.server?.address == "x")
        #expect(file.warnings.map { $0.prefix { $0 != "'" && $0 != "[" } } == ["h.toml:2: ", "h.toml:5: the table "])
    }

    /// A file for a newer containerd may use any TOML value.
    @Test func everyKindOfValueIsRead() throws {
        let text = #"""
            new.key = 1.5
            since = 2026-12-21T01:02:03Z
            text = """
            two \
              lines"""
            raw = '''a\b'''
            list = [{ a = 1, b = [1e3, -inf] }, {}]
            [host."a"]
            capabilities = ["pull", "referrers"]
            header = { x-team = "web", x-many = ["a", "b"] }
            [[plugins]]
            [[plugins]]
            """#
        let file = try HostsFile(parsing: text, file: "h.toml")
        #expect(file.hosts.map(\.capabilities) == [.pull])
        #expect(file.hosts.first?.headers.map(\.value) == ["web", "a", "b"])
        #expect(file.warnings.count == 8)
        let document = try TOMLSubset(parsing: text)
        #expect(document.tables[0].entries[2].value == .string("two lines"))
        #expect(document.tables[0].entries[3].value == .string("a\\b"))
    }

    @Test(arguments: [
        ("server = 5", "h.toml:1: 'server' must be a string, not a number"),
        ("\nserver = \"ftp://x\"", "h.toml:2: invalid registry address 'ftp://x'"),
        ("server = \"x\"\ndial_timeout = \"soon\"", "h.toml:2: 'dial_timeout' must be a duration"),
        ("[host.\"a\"]\nskip_verify = \"true\"", "h.toml:2: 'skip_verify' must be true or false, not a string"),
        ("[host.\"a\"]\nca = [1]", "h.toml:2: 'ca' must contain only strings, not a number"),
        ("[host.\"a\"]\nclient = [[\"a\",\"b\",\"c\"]]", "h.toml:2: an array in 'client' must be"),
        ("[host.\"a\"]\n[host.\"a\"]", "h.toml:2: the table [host.a] is already defined on line 1"),
        ("[host.\"a\".header]\nx = \"y\"", "h.toml:1: the table [host.\"a\"] must come before"),
        ("server = \"a", "h.toml:1: the closing \" is missing"),
        ("server = a", "h.toml:1: invalid value 'a': strings must be quoted"),
        ("server \"a\"", "h.toml:1: '=' is missing after 'server'"),
        ("server = \"a\" \"b\"", "h.toml:1: '\"' is unexpected here"),
        ("server = \"a\"\nserver = \"b\"", "h.toml:2: 'server' is set twice"),
        ("[[host]", "h.toml:1: ']' is missing after"), ("x = {a = 1", "h.toml:1: ',' or '}' is missing"),
        ("x = \"\"\"a", "h.toml:1: the closing \"\"\" is missing"),
        ("ca = [\"a\"", "h.toml:1: ',' or ']' is missing"),
        ("ca = [[[[[[[[[[1]]]]]]]]]]", "h.toml:1: values are nested too deeply"),
        ("server = \"\\q\"", "h.toml:1: '\\q' is not a valid escape sequence"),
        ("[host.\"a\"]\n[host.\"a\".header]\nx = \"a\\nb\"", "h.toml:3: invalid HTTP header 'x'"),
    ])
    func invalidHostsFileErrorIncludesLine(_ text: String, _ message: String) {
        do {
            let file = try HostsFile(parsing: text, file: "h.toml")
            Issue.record("accepted: \(file)")
        } catch {
            #expect(error.message.hasPrefix(message), "\(error)")
            #expect(error.kind == .invalid)
        }
    }

    @Test func plainHTTPIsForLoopbackAndConfiguredRegistries() {
        func base(_ registry: String, plain: Set<String> = []) -> String? {
            RegistryEndpoint.endpoints(for: registry, file: nil, plainHTTP: plain).first?.base
        }
        #expect(base("127.0.0.1:5000") == "http://127.0.0.1:5000/v2")
        #expect(base("127.9.9.9") == "http://127.9.9.9/v2")
        #expect(base("localhost:5000") == "http://localhost:5000/v2")
        #expect(base("[::1]:5000") == "http://[::1]:5000/v2")
        #expect(base("127.0.0.1.example.com") == "https://127.0.0.1.example.com/v2")
        #expect(base("10.0.0.1:5000") == "https://10.0.0.1:5000/v2")
        #expect(base("10.0.0.1:5000", plain: ["10.0.0.1:5000"]) == "http://10.0.0.1:5000/v2")
        #expect(base("10.0.0.1:5000", plain: ["10.0.0.1"]) == "http://10.0.0.1:5000/v2")
        #expect(base("docker.io") == "https://registry-1.docker.io/v2")
    }

    @Test func hostsDirectoriesAreSearchedInOrder() async throws {
        try await TemporaryDirectory.with { directory in
            func write(_ folder: String, _ name: String, _ text: String) throws {
                try FileManager.default.createDirectory(
                    atPath: "\(directory)/\(folder)",
                    withIntermediateDirectories: true
                )
                try TemporaryDirectory.write(text.utf8, to: "\(directory)/\(folder)/\(name)")
            }
            try write("a/_default", "hosts.toml", "server = \"https://default\"")
            try write("a/r.example_5000_", "hosts.toml", "server = \"https://mine\"")
            try write("b/old.example", "ca.crt", "certificate")
            try write("b/bad.example", "hosts.toml", "server =")
            func file(_ registry: String, _ folders: [String]) throws -> HostsFile? {
                try RegistryFiles.hostsFile(for: registry, directories: folders.map { "\(directory)/\($0)" })
            }
            try expectEqual(file("r.example:5000", ["none", "a"])?.server?.address, "https://mine")
            try expectEqual(file("other.example", ["a"])?.server?.address, "https://default")
            try expectNil(file("other.example", ["b"]))
            try expectEqual(file("old.example", ["b"])?.server?.authorities, ["\(directory)/b/old.example/ca.crt"])
            let error = #expect(throws: ImageError.self) { try file("bad.example", ["b"]) }
            #expect(error?.message == "\(directory)/b/bad.example/hosts.toml:1: a value is missing")
        }
    }

    // MARK: docker's config.json

    @Test func credentialsAreFoundOnlyForTheHost() throws {
        let auth = Data("user:pass:word".utf8).base64EncodedString()
        let config = try DockerConfig(
            parsing: Data(
                """
                {"auths":{"https://index.docker.io/v1/":{"auth":"\(auth)"},"r.example:5000":{"identitytoken":"idt"},
                 "t.example":{"registrytoken":"rt"},"bad.example":{"auth":"%%"},"empty.example":{}},
                 "credHelpers":{"h.example":"secretservice"},"other":1}
                """.utf8
            ),
            file: "c.json"
        )
        try expectEqual(config.credentials(for: "docker.io"), .basic(user: "user", password: "pass:word"))
        try expectEqual(config.credentials(for: "r.example:5000"), .identityToken("idt"))
        try expectEqual(config.credentials(for: "r.example"), .none)
        try expectEqual(config.credentials(for: "t.example"), .registryToken("rt"))
        try expectEqual(config.credentials(for: "empty.example"), .none)
        let error = #expect(throws: ImageError.self) { try config.credentials(for: "bad.example") }
        #expect(error?.message == "c.json: auths[\"bad.example\"].auth is not base64 of user:password")
        let broken = #expect(throws: ImageError.self) { try DockerConfig(parsing: Data("{".utf8), file: "c.json") }
        #expect(broken?.message.hasPrefix("c.json: ") == true)
    }

    // MARK: WWW-Authenticate

    @Test func challengesAreParsed() {
        let two = AuthChallenge.parse(
            #"Bearer realm="https://auth.example/token",service="r, \"x\"",scope=repository:a/b:pull, Basic realm=here"#
        )
        #expect(two.map(\.scheme) == ["bearer", "basic"])
        #expect(two.first?.parameters["service"] == #"r, "x""#)
        #expect(two.first?.parameters["scope"] == "repository:a/b:pull")
        #expect(two.last?.parameters == ["realm": "here"])
        #expect(AuthChallenge.parse("").isEmpty)
        #expect(AuthChallenge.parse("Basic").map(\.scheme) == ["basic"])
        #expect(AuthChallenge.parse(#"Bearer realm="never closed"#).first?.parameters.isEmpty == true)
        #expect(AuthChallenge.parse("==,\"").isEmpty)
    }

    @Test func retryBackoffGrowsUpToCap() {
        let retry = RetryPolicy()
        var generator = SplitMix64(seed: 1)
        for attempt in 1...40 {
            let delay = retry.delay(before: attempt, using: &generator)
            #expect(delay > .zero && delay <= retry.cap)
        }
        #expect(retry.delay(before: 1, retryAfter: .seconds(3600), using: &generator) == retry.cap)
        #expect(retry.delay(before: 1, retryAfter: .seconds(-1), using: &generator) == .zero)
    }
}
