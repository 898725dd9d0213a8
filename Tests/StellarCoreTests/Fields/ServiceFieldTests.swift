import Testing

@testable import StellarCore

@Suite struct ServiceFieldTests {
    private static let plain = Service(name: "web", image: "docker.io/library/nginx:1")

    @Test func everyStoredPropertyHasOneRow() {
        let properties = Mirror(reflecting: Self.plain).children.map { "\\Service.\($0.label ?? "")" }
        let rows = ServiceField.all.compactMap(\.row.keyPath).map { "\($0)" }
        #expect(Set(properties).subtracting(rows) == [], "add a row to ServiceField+Container.swift")
        #expect(rows.count == properties.count)
        #expect(Set(ServiceField.names).count == rows.count)
    }

    @Test func fieldRowControlsRoleAndRedaction() {
        let field = ServiceField(
            "hostname",
            \.hostname,
            summary: "",
            format: .optional(.text { $0.reader.string($1.fields, $1.name) }),
            change: .keepsContainer,
            role: .admin,
            visibility: .secret
        )
        let row = field.row
        func encoded(_ service: Service) -> String? { AppFile.node(of: service, fields: [field])["hostname"]?.scalar }
        var service = Self.plain
        #expect(row.privileges(service, []) == [] && encoded(service) == nil)
        service.hostname = "db"
        #expect(row.privileges(service, []) == ["hostname"] && encoded(service) == "db")
        row.redact(&service, .secrets)
        #expect(service == Self.plain)
    }

    @Test func redactionRemovesSecretsAndNothingElse() throws {
        func file(env: String, config: String, check: String) -> String {
            """
            {"name": "a", "services": [{"name": "b", "image": "c",
                "process": {\(env) "uid": 1, "gid": 2, "entrypoint": ["e"], "command": ["c"], "workdir": "/w"},
                "endpoints": [{"service": "s", "protocol": "http", "host": "h", "port": 1, "config": {\(config)
                    "allow": ["10.0.0.0/8"], "path": "/p", "strip_path": true, "tls": "internal", "policy": "ip_hash", "upstream": "https",
                    "insecure_skip_verify": true, "timeouts": "1s", "proxy_try_duration": "2s",
                    "proxy_fail_timeout": "3s", "limits": "1MB", "compress": true}}],
                "health_check": {\(check) "port": 1, "path": "/h", "status": 204, "body": "ok", "interval": "1s",
                    "timeout": "2s", "start_period": "3s", "start_interval": "4s", "retries": 5}}]}
            """
        }
        let hash = "$2a$14$" + String(repeating: "x", count: 53)
        let config = """
            "headers": {"A": "1"}, "proxy_upstream_headers": {"B": "2"}, "basic_auth": {"me": "\(hash)"}, "caddy": ["c"],
            """
        let secret = try AppFile.parse(
            file(env: #""env": ["A=1"],"#, config: config, check: #""headers": {"C": "3"},"#)
        )
        let visible = try AppFile.parse(file(env: "", config: "", check: ""))
        #expect(secret.services.map(\.redacted) == visible.services)
    }

    @Test func theDiffNamesChangedFields() {
        var service = Self.plain
        #expect(service.changedFields(since: Self.plain) == [])
        service.process.env = ["A=1"]
        service.networks = [ServiceNetwork(name: "back")]
        service.replicas = 2
        #expect(service.changedFields(since: Self.plain) == ["networks", "process", "replicas"])
        service = Self.plain
        service.isGlobal = true
        service.replicas = 7
        #expect(service.changedFields(since: Self.plain) == ["mode"])
    }
}
