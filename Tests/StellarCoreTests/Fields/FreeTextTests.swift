import Testing

@testable import StellarCore

struct FreeTextTests {
    private func app(_ fields: String) throws -> App {
        let text = #"{"name": "a", "labels": ["k=MARK"], "services": [{"name": "web", "image": "x", \#(fields)}]}"#
        return try AppFile.parse(text)
    }

    @Test(arguments: [
        #""process": {"args": ["MARK"]}"#, #""process": {"entrypoint": ["MARK"], "command": ["MARK"]}"#,
        #""labels": ["k=MARK"]"#,
        #""health_check": {"type": "exec", "command": ["MARK"]}"#, #""pre_start": [{"command": ["MARK"]}]"#,
        #""health_check": {"type": "http", "port": 80, "path": "/?MARK", "body": "MARK"}"#,
    ])
    func theViewRoleGetsAValidSpecWithoutFreeText(fields: String) throws {
        let text = AppFile.node(of: try app(fields).withoutFreeText).text(indented: false)
        #expect(!text.contains("MARK"))
        _ = try AppFile.parse(text)
    }

    @Test(arguments: [
        ("{http.request.host}{http.request.header.Cookie}", false), (#"{\"max_age\": 1, \"a\": {}}"#, false),
        ("{http.request.body}", true), ("{file./etc/shadow}", true), ("{system.wd}", true), ("{http.vars.body}", true),
        ("{http.request.header.{env.A}}", true), (String(repeating: "{http.request.uri}", count: 17), true),
    ])
    func onlyListedPlaceholdersAreUnprivileged(value: String, isPrivileged: Bool) throws {
        for setting in ["headers", "proxy_upstream_headers"] {
            let config = #"{"\#(setting)": {"X-A": "\#(value)"}}"#
            let service = try app(
                #""endpoints": [{"service": "http", "protocol": "http", "host": "a.test", "port": 80, "config": \#(config)}]"#
            ).services[0]
            #expect(service.privileges(allowedMounts: []).isEmpty != isPrivileged)
        }
    }

    @Test func pathsAreComparedByBytes() {
        #expect(!"/home/Keys/id".isPath(atOrBelow: "/home/\u{212A}eys"))
        #expect(!"/home/Keys/id".isPath(below: "/home/\u{212A}eys"))
    }
}
