import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes

/// Runs `sctl deploy` against a web server with hostile build contexts, and a builder that lists the files that it gets.
@Suite(.requires(.busybox, .program("curl")), .timeLimit(.minutes(5)))
struct UntrustedProjectTests {
    private static let setup = #"""
        cd; mkdir -p private project www tmp source/web; touch private/Dockerfile source/web/Dockerfile
        git() { command git -c user.name=a -c user.email=a@a.test -c protocol.file.allow=always "$@" > /dev/null 2>&1; }
        publish() { git clone --bare . ~/www/$1; git -C ~/www/$1 update-server-info; }
        commit() { git add .; git commit -m change; }
        git config --global protocol.file.allow always
        cd ~/private; git init; commit; publish module.git
        cd ~/source; ln -s ~/private out; ln -s ~/private/Dockerfile .
        tar -czf ~/www/all.tgz .; tar -C web -czf ~/www/web.tgz .; echo FROM a > ~/www/plain
        git init -b main; commit
        git checkout -b local; git submodule add ~/private web/module; commit
        git checkout -b module; git config -f .gitmodules submodule.web/module.url ../module.git; commit
        publish r.git
        cat > ~/docker << 'END'
        #!/bin/sh
        [ $1 = build ] && [ "$BUILDX_GIT_INFO" = false ] || exit 0
        for last; do :; done
        [ $last = --help ] || { cd $last; echo "built [$(find . -type f | LC_ALL=C sort | xargs)]"; }
        exit 1
        END
        chmod +x ~/docker
        busybox httpd -f -p ${URL#http://} -h ~/www & trap "kill $!" EXIT
        until curl -so /dev/null $URL; do sleep 0.05; done
        cd ~/project; echo "services: {web: {$2}}" > compose.yaml
        export STELLAR_BUILDER=~/docker TMPDIR=~/tmp STELLAR_ADDR=$1
        """#

    private func run(_ command: String, service: String, over old: App? = nil) async throws -> String {
        var output = ""
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    guard let old else { throw RPCError(.notFound, "no such app") }
                    return .with { $0.application.definition = ApplicationCreateRequest(AppSpec(old)) }
                },
                daemon.accepts(StellarMethods.Application.plan, ApplicationPlanRequest.self),
                daemon.accepts(StellarMethods.Images.platforms, Google_Protobuf_Empty.self),
            ]
        } _: { address, _ in
            output = try await TemporaryDirectory.with { home in
                let result = try await ChildProcess.run(
                    "bash",
                    ["-ec", "\(Self.setup)\n\(command) >&2 || ls ~/tmp", BuiltProduct.path("sctl"), address, service],
                    environment: [
                        "HOME": home, "XDG_CONFIG_HOME": home, "PATH": "/usr/bin:/bin", "no_proxy": "*",
                        "URL": "http://127.0.0.1:\(LoopbackPort.free())",
                    ]
                )
                #expect(result.output.isEmpty, "downloads were left behind")
                return result.errors
            }
        }
        return output
    }

    @Test(arguments: [
        ("'$URL/r.git#main:web'", "built [./Dockerfile]"),
        ("'$URL/r.git#module:web'", "built [./Dockerfile ./module/Dockerfile]"),
        ("'$URL/web.tgz'", "built [./Dockerfile]"),
        ("'$URL/plain'", "built [./Dockerfile]"),
        ("'$URL/r.git#main:out'", "leads out"),
        ("'$URL/r.git#main:../../../../private'", "leads out"),
        ("'$URL/r.git'", "leads out"),
        ("'$URL/all.tgz'", "leads out"),
        ("{context: '$URL/web.tgz', dockerfile: $HOME/private/Dockerfile}", "leads out"),
        ("{additional_contexts: ['a=$URL/r.git#main:out']}", "leads out"),
        ("'$URL/r.git#local:web'", "transport 'file' not allowed"),
        ("'$URL/r.git#--all'", "cannot download"),
    ])
    func builderGetsOnlyTheDownloadedFiles(build: String, expected: String) async throws {
        let output = try await run("$0 deploy", service: "build: \(build)")
        #expect(output.contains(expected) && output.contains("built [") == expected.hasPrefix("built"), "\(output)")
    }

    @Test func routerWithoutEnableDoesNotTakeASiteDown() async throws {
        let file = #"{"name": "project", "services": [{"name": "web", "image": "a", "endpoints": ["a.test:80/http"]}]}"#
        let old = try AppSpec(JSONReader.read(Array(file.utf8), maximumSize: 1000)).app
        let service = "build: ., expose: [80], labels: ['traefik.http.routers.a.rule=Host(`a.test`)']"
        let output = try await run("$0 deploy", service: service, over: old)
        for text in ["no longer be served at a.test", "traefik.enable=true", "Nothing was deployed"] {
            #expect(output.contains(text), "\(output)")
        }
    }

    @Test(arguments: [80, 81]) func lostPathIsRefusedUnlessItsBackendStillServesIt(port: Int) async throws {
        let endpoints = #"["a.test:80/http", "a.test/api:\#(port)/http"]"#
        let file = #"{"name": "project", "services": [{"name": "web", "image": "a", "endpoints": \#(endpoints)}]}"#
        let old = try AppSpec(JSONReader.read(Array(file.utf8), maximumSize: 1000)).app
        let labels = "[traefik.enable=true, 'traefik.http.routers.a.rule=Host(`a.test`)']"
        let output = try await run("$0 deploy", service: "build: ., expose: [80], labels: \(labels)", over: old)
        #expect(output.contains("no longer be served at a.test/api") == (port == 81), "\(output)")
        #expect(output.contains("built [") == (port == 80), "\(output)")
    }

    @Test func firstDeployAsksAboutPrivileges() async throws {
        let service = "build: ., x-stellar: {api: admin}"
        let declined = try await run(#"echo n | TERM=dumb script -qec "$0 deploy" /dev/null"#, service: service)
        #expect(declined.contains("Deploy anyway?") && !declined.contains("built ["), "\(declined)")
        let scripted = try await run("$0 deploy --yes", service: service)
        #expect(scripted.contains("--allow privileges") && !scripted.contains("built ["), "\(scripted)")
        let allowed = try await run("$0 deploy --allow privileges", service: service)
        #expect(allowed.contains("control its node") && allowed.contains("built ["), "\(allowed)")
    }
}
