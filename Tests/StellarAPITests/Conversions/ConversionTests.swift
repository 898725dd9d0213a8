import FoundationEssentials
import StellarAPI
import StellarCore
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@Suite struct ConversionTests {
    /// A file in which no field has its default.
    static let file = """
        {"name": "shop", "labels": ["env=prod"], "services": [{
            "name": "web", "image": "localhost:5000/shop/web:1.2", "runtime": "io.containerd.runtime.v1.linux",
            "snapshotter": "native", "node": "ctr-01",
            "process": {"uid": 0, "gid": 7, "args": ["/bin/web"], "env": ["A=1"], "workdir": "/srv"},
            "labels": ["tier=front"],
            "mounts": [{"source": "/srv", "destination": "/data", "options": ["ro"], "create": true}, {"type": "tmpfs", "destination": "/t"}],
            "endpoints": [
                {"service": "www", "protocol": "http", "host": "shop.example.com", "port": 8080,
                 "config": {"tls": true, "timeouts": "1m30s", "proxy_try_duration": "250ms", "proxy_fail_timeout": "10s",
                            "limits": "1MB", "proxy_upstream_headers": {"X-A": "1", "X-B": "2"}}},
                {"service": "api", "protocol": "http", "host": "shop.example.com", "port": 8081,
                 "config": {"path": "/api", "strip_path": true, "policy": "ip_hash", "upstream": "https", "compress": true,
                            "insecure_skip_verify": true, "headers": {"X-C": "3"}, "caddy": ["redir /a /b", "header -Server"],
                            "basic_auth": {"me": "$2a$14$2gTsdgQ0x0ZEPLjTjAgYZ.HmzBhVDIX9F3HPwnBtYyhuKrLGTpkOy"}}},
                {"service": "stats", "protocol": "udp", "port": 8125}, {"service": "admin", "port": 65535}],
            "replicas": 3, "placement_preference": {"node_ids": ["ctr-00"], "labels": {"zone": "a"}},
            "restart": {"condition": "on-failure", "max_retries": 5, "delay": "500ms", "max_delay": "30s"},
            "resources": {"cpu": 1.5, "memory": "256MB", "pids": 100},
            "health_check": {"port": 8080, "path": "/healthz", "interval": "10s", "retries": 4, "start_interval": "2s",
                             "headers": {"Host": "a.org"}, "status": "200-299", "body": "ok"},
            "read_only": true, "capabilities": {"add": ["NET_ADMIN"], "drop": ["ALL"]}, "stop_grace_period": "1.5s", "drain_timeout": "1m",
            "on_return": "keep_replacement", "api": "view", 
            "networks": ["a", {"name": "b", "external": true, "internal": true, "aliases": ["c"]}]},
            {"name": "job", "image": "job", "process": {"user": "www"}, "network": false, "restart": false,
             "privileged": true, "health_check": {"command": ["true"]}},
            {"name": "db", "image": "db", "health_check": {"port": 5432}, "pull_policy": "never", "stop_signal": "QUIT",
             "process": {"entrypoint": ["/e"], "command": ["c"]}, "hostname": "db", "ports": ["1:2", {"port": "3:3/udp", "mode": "host"}], "extra_hosts": ["a=10.0.0.5"],
             "sysctls": {"net.core.somaxconn": "4096"}, "ulimits": {"core": 0, "memlock": "unlimited"}, "shm_size": 7,
             "init": true, "devices": ["/dev/fuse"], "resources": {"oom_score_adj": -5}},
            {"name": "rpc", "image": "rpc", "health_check": {"type": "grpc", "port": 1, "service": "shop.Cart"}},
            {"name": "bare", "image": "bare", "health_check": {"type": "none"}}]}
        """

    @Test func appRoundTripsThroughProtobuf() throws {
        let app = try AppFile.parse(Self.file)
        let bytes: [UInt8] = try ApplicationCreateRequest(app).serializedBytes()
        try expectEqual(App(request: ApplicationCreateRequest(serializedBytes: bytes)), app)
        for service in app.services {
            #expect(ServiceExtension.decode(ServiceExtension.encode(service)) == service)
            #expect(RuntimeReplica(service).decodedSpec == service)
            #expect(ServiceExtension.encode(service) == ServiceExtension.encode(service))
        }
    }

    @Test func validationErrorsBecomeFieldViolations() throws {
        let services = (0..<50).map { #"{"name": "s\#($0)", "image": "a b \#(String(repeating: "x", count: 400))"}"# }
        let file = #"{"name": "shop", "services": [\#(services.joined(separator: ","))]}"#
        let errors = try #require(#expect(throws: AppFileErrors.self) { _ = try AppFile.parse(file) })
        let error = RPCError(errors)
        #expect(error.code == .invalidArgument && error.fieldViolations.count == 10)
        #expect(error.fieldViolations[1].field == "services[1].image")
        #expect((error.metadata.binaries("grpc-status-details-bin").first?.count ?? .max) < 4096)
        #expect(RPCError(.unknown, "x").fieldViolations.isEmpty)
    }

    @Test func srvOptionsRoundTripAndAreValidated() throws {
        let options = Record.SRVOptions(service: "web", protocol: "tcp", priority: 1, weight: 2, port: 65535)
        let record = Record(type: .srv, name: "a", value: "b", options: options)
        let message = NameserverRecord(record)
        try expectEqual(Record(message), record)
        var wrong = message
        wrong.srv.port = 65536
        #expect(throws: RecordError.self) { try Record(wrong) }
    }

    @Test func reschedulingSettingsRoundTrip() throws {
        let app = try AppFile.parse(
            """
            {"name": "a", "services": [{"name": "b", "image": "c", "lost_after": "90s"}, {"name": "d", "image": "c", "availability": "once"},
                {"name": "e", "image": "c", "lost_after": "0s", "mode": "global"}]}
            """
        )
        #expect(app.services.map(\.lostAfter) == [.seconds(90), .seconds(30), .zero])
        #expect(app.services.map(\.isGlobal) == [false, false, true])
        #expect(app.services.map(\.runsOnce) == [false, true, false])
        try expectEqual(App(request: ApplicationCreateRequest(app)), app)
        try expectEqual(AppFile.parse(AppFile.node(of: app).text(indented: true)), app)
    }

    @Test func endpointsHaveTheirSchemeAndPath() throws {
        let endpoints = RuntimeReplica(try AppFile.parse(Self.file).services[0]).endpoints
        #expect(
            endpoints.map { $0.url(at: nil) } == [
                "https://shop.example.com/", "http://shop.example.com/api/", nil, nil,
            ]
        )
    }

    @Test func specsUseAppFileValidation() throws {
        var request = ApplicationCreateRequest(try AppFile.parse(Self.file))
        for (valid, invalid) in [
            (#""1.5s""#, #""-1s""#), (#""on-failure""#, #""7""#), (#""user":"www""#, #""user":"www","uid":5"#),
            (#""type":"exec""#, #""type":"8""#), (#""port":5432,"interval":"30s""#, #""port":5432,"interval":"25h""#),
        ] {
            request.spec.replace(valid, with: invalid)
        }
        let errors = #expect(throws: AppFileErrors.self) { try App(request: request) }
        #expect(
            errors?.errors.map(\.path) == [
                "services[0].restart.condition", "services[0].stop_grace_period", "services[1].process.user",
                "services[1].health_check.type", "services[2].health_check.interval",
            ]
        )
        #expect(throws: AppFileErrors.self) { try App(request: ApplicationCreateRequest()) }
    }

    @Test func records() throws {
        let options = Record.SRVOptions(service: "web", protocol: "http", port: 8080)
        let srv = Record(type: .srv, name: "a.b.0.stellar", value: "a.b.0.stellar", options: options)
        let message = NameserverRecord(srv)
        try expectEqual(Record(message), srv)
        for kind in Record.Kind.allCases {
            let record = Record(type: kind, name: "x", value: "y")
            #expect(!NameserverRecord(record).hasSrv)
            try expectEqual(Record(NameserverRecord(record)), record)
            try expectEqual(Record.Kind(NameserverRecordType(kind)), kind)
        }
    }

    @Test func aRecordNeedsAKnownType() throws {
        var message = NameserverRecord()
        #expect(throws: RecordError.self) { try Record(message) }
        message.type = .UNRECOGNIZED(9)
        #expect(throws: RecordError.self) { try Record(message) }
        message.type = .srv
        try expectEqual(Record(message), Record(type: .srv, name: "", value: ""))
    }

    /// Injects control characters into each string of an app file. Only values passed to runc as JSON, label values,
    /// a health check's expected body, and admin-only Caddy directives may accept them.
    @Test(arguments: [#"\n-j ACCEPT"#, #"\u001b[2J"#, #"\u0000"#])
    func controlCharactersAreAcceptedOnlyInSafeFields(attack: String) {
        let parts = Self.file.split(separator: "\"", omittingEmptySubsequences: false)
        let taken = stride(from: 1, to: parts.count, by: 2).filter { index in
            var changed = parts
            changed[index] += attack
            return (try? AppFile.parse(changed.joined(separator: "\""))) != nil
        }
        let ofProcess: Set<Substring> = [
            "/bin/web", "/e", "c", "A=1", "true", "4096", "/data", "/dev/fuse", "/srv", "/t",
        ]
        let others: Set<Substring> = ["env=prod", "tier=front", "a", "ok", "header -Server", "redir /a /b"]
        #expect(Set(taken.map { parts[$0] }).subtracting(ofProcess.union(others)) == [])
    }
}
