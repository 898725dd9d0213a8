import Testing

@testable import StellarCore

@Suite struct ServiceFieldTests {
    private static let plain = Service(name: "web", image: "docker.io/library/nginx:1")

    @Test func everyStoredPropertyHasOneRow() {
        let properties = Mirror(reflecting: Self.plain).children.map { "\\Service.\($0.label ?? "")" }
        let rows = ServiceField.all.map { "\($0.keyPath)" }
        #expect(Set(properties).subtracting(rows) == [], "add a row to ServiceField+Container.swift")
        #expect(rows.count == properties.count)
        #expect(Set(ServiceField.names).count == rows.count)
    }

    /// A member of an object has the role of its row. If this fails, decide whether the new member can give control of a
    /// node, update the row's role if so, and then update the number here.
    @Test func theRolesOfNestedMembersWereReviewed() {
        let objects = [
            AppSchema.process, AppSchema.mount, AppSchema.volume, AppSchema.endpoint, AppSchema.http, AppSchema.port,
            AppSchema.placementPreference, AppSchema.restart, AppSchema.update, AppSchema.resources,
            AppSchema.healthCheck, AppSchema.capabilities, AppSchema.logging, AppSchema.standby, AppSchema.job,
            AppSchema.step, AppSchema.dependency, AppSchema.file, AppSchema.serviceNetwork, AppSchema.backup,
        ]
        #expect(objects.map(\.names.count) == [8, 5, 9, 5, 19, 2, 5, 4, 5, 4, 13, 2, 2, 3, 5, 5, 1, 8, 4, 3])
    }

    @Test func fieldRowControlsRoleAndRedaction() {
        let row = ServiceField(
            "hostname",
            \.hostname,
            summary: "",
            format: .optional(.text { $0.reader.string($1.fields, $1.name) }),
            change: .keepsContainer,
            role: .admin,
            visibility: .secret
        )
        var service = Self.plain
        #expect(row.privileges(service, []) == [] && row.encode(service) == nil)
        service.hostname = "db"
        #expect(row.privileges(service, []) == ["hostname"] && row.encode(service) == .string("db"))
        row.redact(&service)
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
