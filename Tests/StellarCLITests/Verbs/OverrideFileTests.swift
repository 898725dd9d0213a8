import StellarTestKit
import Testing

/// Runs `sctl config`, then the command that it suggests, and then `sctl config` again.
struct OverrideFileTests {
    private func convert(
        _ project: String,
        then edit: String = ":"
    ) async throws -> (first: String, second: ChildProcess.Result) {
        try await TemporaryDirectory.with { directory in
            func run(_ script: String) async throws -> ChildProcess.Result {
                try await ChildProcess.run(
                    "sh",
                    ["-c", "cd \(directory); \(script)", BuiltProduct.path("sctl"), project]
                )
            }
            let first = try await run(
                #"printf 'name: shop\n%s' "$1" >compose.yaml; "$0" convert 2>&1 >/dev/null | tee report"#
            )
            return (first.output, try await run(#"\#(edit); sed -n '/^cat >>/,/^END/p' report | sh; "$0" convert"#))
        }
    }

    @Test func aFileNameThatWouldBePrintedDifferentlyGetsNoCommand() async throws {
        let (first, second) = try await convert(
            "services: {web: {image: x, cpuset: '0'}}",
            then: "mv compose.yaml 'a\tb.yaml'; exec \"$0\" convert -f 'a\tb.yaml'"
        )
        #expect(first.contains("cat >>"), "\(first)")
        #expect(second.errors.contains("cpuset") && !second.errors.contains("cat >>"), "\(second)")
    }

    @Test func suggestedFileFixesTheProjectAndHidesNoLaterEdit() async throws {
        let (first, second) = try await convert(
            """
            x-base: &base {image: app, security_opt: ["seccomp:unconfined"], cpuset: "0"}
            services:
              web.a:
                <<: *base
                ports: ["127.0.0.1:9000:9000", "81:81"]
                volumes: [/var/run/docker.sock:/var/run/docker.sock, "data:/old"]
                networks: {default: {ipv4_address: 10.1.1.1}}
              worker: {<<: *base, depends_on: [updater], links: ["updater:u"], pull_policy: never}
              updater: {image: containrrr/watchtower, volumes: [/var/run/docker.sock:/var/run/docker.sock]}
            volumes: {data: {external: true}}
            """,
            then:
                "sed -i s,/old,/new, compose.yaml; printf 'services: {worker: {user: kept}, gone: {tty: true}}' >compose.sctl.yaml"
        )
        for text in [
            "sctl deploy --pull", "volumes create shop.data", "images push app", "has port 9000", "ipv4_address",
        ] {
            #expect(first.contains(text), "\(first)")
        }
        for text in ["127.0.0.1:19000:9000", "81:81", "/new", "kept"] {
            #expect(second.output.contains(text), "\(second)")
        }
        for text in ["docker.sock", "watchtower", ":9000:"] { #expect(!second.output.contains(text)) }
    }

    @Test(arguments: [
        ("image: a, dns: 10.1.1.1, networks: {default: {ipv4_address: 10.1.1.1}}", "services.a.dns uses this address"),
        ("image: offen/docker-volume-backup, volumes: ['/run/docker.sock:/s']", "use sctl backups"),
        ("image: a, security_opt: ['seccomp:strict.json'], configs: [c]", "cannot read ./absent"),
    ])
    func harmfulFixIsNotSuggested(keys: String, advice: String) async throws {
        let (first, second) = try await convert("services: {a: {\(keys)}, b: {image: b}}\nconfigs: {c: {file: absent}}")
        #expect(first.contains(advice) && !first.contains("cat >>") && second.status != 0, "\(first)")
    }
}
