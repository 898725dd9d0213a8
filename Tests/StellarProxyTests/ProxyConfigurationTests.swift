import FoundationEssentials
import Glibc
import SeededRandom
import StellarCore
import StellarPlanning
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarProxy
@testable import StellarState

/// The generated configuration, checked by the installed Caddy.
@Suite(.tags(.alsoNewest), .requires(.root, .caddy)) struct ProxyConfigurationTests {
    private static let hash = "$2a$14$2gTsdgQ0x0ZEPLjTjAgYZ.HmzBhVDIX9F3HPwnBtYyhuKrLGTpkOy"

    private func withCaddy(_ body: (CaddyBinary, CaddyConfiguration, CaddyProcess) async throws -> Void) async throws {
        try await TemporaryDirectory.with { directory in
            let process = CaddyProcess(
                stateDirectory: "\(directory)/state",
                dataDirectory: "\(directory)/data"
            )
            try process.prepare()
            let caddy = try await CaddyBinary(path: try #require(process.caddyPath()), user: process.user)
            let base = CaddyConfiguration(
                version: caddy.version,
                httpPort: 80,
                httpsPort: 443,
                pagesPort: 6
            )
            try await body(caddy, base, process)
        }
    }

    /// Returns nil if the app file is invalid.
    private func app(_ name: String, host: String, config: [String]) -> DesiredApp? {
        let text = """
            {"name": "\(name)", "services": [{"name": "web", "image": "i", "replicas": 0, "endpoints": [
                {"service": "http", "protocol": "http", "port": 80, "host": "\(host)", "config": {\(config.joined(separator: ","))}}
            ]}]}
            """
        return (try? AppFile.parse(text)).map { DesiredApp(app: $0, assignment: Assignment(), createdAt: 1) }
    }

    @Test func caddyAcceptsRandomValidEndpoints() async throws {
        let domains = [
            "", ".lan", ".test", ".local", ".internal", ".stellar", ".example.org", ".home.arpa", ".localhost",
        ]
        let labels = [
            "*", "a", "A", "b", "a.b.c.d.e", "*.a", "*.a.b.c.d", "xn--bcher-kva", "bücher", "1", "1.2.3.4", "a_b",
        ]
        let headers = ["X-A", "Host", "host", "-Server", "+Link", "?Vary", "*", "Connection"]
        let texts = ["", "b", "{", "}", "{http.request.host}", "{unknown}", #"\"\\"#, "$1", "é"]
        let durations = ["0s", "1ms", "1.5s", "24h"]
        var random = SplitMix64(seed: 1)
        func any(_ values: [String]) -> String { values.randomElement(using: &random) ?? "" }
        try await withCaddy { caddy, base, _ in
            var accepted = 0
            for round in 0..<8 {
                let apps = (0..<80).compactMap { number in
                    let settings = [
                        #""tls": \#(any(["true", "false", #""internal""#]))"#, #""compress": true"#,
                        #""strip_path": true"#,
                        #""path": "\#(any(["/", "/a", "/A/", "/a/b.c", "/~-_"]))""#,
                        #""policy": "\#(any(Endpoint.HTTP.Policy.allCases.map(\.rawValue)))""#,
                        #""upstream": "\#(any(["http", "https", "h2c"]))""#, #""timeouts": "\#(any(durations))""#,
                        #""proxy_try_duration": "\#(any(durations))""#, #""proxy_fail_timeout": "\#(any(durations))""#,
                        #""limits": "\#(any(["0", "1", "10MB", "9000PB", "18000PB"]))""#,
                        #""headers": {"\#(any(headers))": "\#(any(texts))"}"#,
                        #""proxy_upstream_headers": {"\#(any(headers))": "\#(any(texts))"}"#,
                        #""basic_auth": {"\#(any(texts))": "\#(Self.hash)"}"#,
                    ]
                    let chosen = settings.filter {
                        Int.random(in: 0..<($0.contains("tls") ? 1 : 4), using: &random) == 0
                    }
                    return app("app\(number)", host: any(labels) + any(domains), config: chosen)
                }
                var configuration = base
                configuration.apps = .init(ProxyRoutes(apps))
                accepted += configuration.apps.hosts.count
                if round % 2 == 1 { configuration.trustedProxies = ["10.0.0.0/8", "2001:db8::/32"] }
                let problem = try await caddy.problem(with: configuration)
                #expect(problem == nil, "round \(round)")
            }
            #expect(accepted > 200)
        }
    }

    @Test func caddyAcceptsAnotherCAAndNoKeyIsShown() async throws {
        try await withCaddy { caddy, base, process in
            let directory = process.stateDirectory
            let authority = try await TestAuthority(directory: directory)
            let issued = try await authority.issue("own", names: ["DNS:own.org"], for: .server)
            try TemporaryDirectory.write("id:\nc2VjcmV0\n".utf8, to: "\(directory)/account")
            var configuration = base
            configuration.authority = ACMEAuthority(
                directory: "https://127.0.0.1:1/dir",
                roots: authority.certificate,
                email: "me@example.org",
                account: "\(directory)/account"
            )
            try configuration.authority.copyRoots(to: process.dataDirectory)
            let apps = ["own": issued.key, "missing": "\(directory)/missing.key"].compactMap { name, key in
                app(
                    name,
                    host: "\(name).org",
                    config: [#""tls": {"certificate": "\#(issued.certificate)", "key": "\#(key)"}"#]
                )
            }
            let routes = ProxyRoutes(apps)
            let checked = await CheckedSettings().checking(
                routes,
                base: configuration,
                caddy: caddy,
                storage: process.storage
            )
            #expect(checked.apps.certificates.count == 1 && checked.apps.internalHosts == ["missing.org"])
            #expect(checked.problems(of: routes).map { $0.contains("missing.key") } == [true])
            configuration.apps = checked.apps
            try await expectNil(caddy.problem(with: configuration))
            for secret in ["c2VjcmV0", "PRIVATE KEY"] {
                #expect(configuration.text.contains(secret) && !configuration.redacted.text.contains(secret))
            }
        }
    }

    @Test func linksInCaddysStorageDoNotLeadToRootsFiles() async throws {
        try await withCaddy { _, _, process in
            let secret = "\(process.stateDirectory)/secret"
            try TemporaryDirectory.write("secret".utf8, to: secret)
            let storage = process.storage
            symlink(secret, "\(storage.directory)/key")
            symlink(process.stateDirectory, "\(storage.directory)/added")
            #expect(storage.readAnyFile("\(storage.directory)/key") == nil && storage.readAnyFile(secret) == "secret")
            #expect(throws: StellarError.self) { try UploadedCertificates(storage: storage).set("text", for: "x.org") }
            #expect(!FileManager.default.fileExists(atPath: "\(process.stateDirectory)/x.org"))
        }
    }
}

@Suite struct CaddyProcessTests {
    @Test func versionsAreParsed() {
        #expect(CaddyVersion("2.6.2\n") == CaddyVersion(major: 2, minor: 6, patch: 2))
        #expect(CaddyVersion("v2.10.0-beta.1 h1:abc=\n") == CaddyVersion(major: 2, minor: 10))
        #expect(CaddyVersion("(devel)") == nil)
    }

    @Test func theErrorIsFoundBeforeAStackTrace() {
        let output =
            #"{"level":"info","ts":1,"msg":"starting"}"# + "\npanic: out of range\n\ngoroutine 1:\nmain.main()\n"
        #expect(CaddyBinary.errorMessage(in: Array(output.utf8)) == "panic: out of range")
    }

    @Test func aCrashLoopBacksOffAndIsReportedUntilCaddyIsStable() {
        var backoff = CaddyBackoff()
        var now = ContinuousClock.now
        for delay in [0, 1, 2, 4, 8, 16, 30, 30] {
            backoff.running(now: now)
            backoff.failed("panic", now: now)
            #expect(backoff.allowsStart(now: now + .seconds(delay)))
            #expect(delay == 0 || !backoff.allowsStart(now: now + .seconds(delay) - .milliseconds(1)))
            #expect(backoff.crashLoop == (delay == 0 ? nil : "panic"))
            now += .seconds(delay)
        }
        backoff.running(now: now)
        #expect(backoff.crashLoop != nil)
        backoff.running(now: now + CaddyBackoff.stableTime)
        #expect(backoff.crashLoop == nil)
    }

    @Test func theAccessLogIsFollowedAcrossPartialLinesAndRotation() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/\(AccessLog.file)"
            let log = AccessLog(directory: directory)
            func next() -> [String] { log.readNewLines().map { String(decoding: $0, as: UTF8.self) } }
            #expect(next() == [])
            try TemporaryDirectory.write("one\ntw".utf8, to: path)
            #expect(next() == ["one"])
            try TemporaryDirectory.write("one\ntwo\n".utf8, to: path)
            #expect(next() == ["two"])
            try TemporaryDirectory.write("one\ntwo\nlast\n".utf8, to: path)
            rename(path, "\(path).old")
            try TemporaryDirectory.write("a longer third line\n".utf8, to: path)
            #expect(next() == ["last", "a longer third line"])
        }
    }
}
