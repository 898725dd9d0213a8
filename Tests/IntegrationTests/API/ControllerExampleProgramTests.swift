import FoundationEssentials
import StellarTestKit
import Testing

/// Runs the examples that control an app, while the node that they have connected to fails.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ControllerExampleProgramTests {
    private static let commit = "git add .; git -c user.name=a -c user.email=a@b commit -qm change"

    @Test func bothSurviveTheLossOfTheirNode() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let (first, node) = (cluster.nodes[0], cluster.nodes[1])
            // The programs must learn the other addresses themselves.
            let granted = try await first.sctl("access", "grant", "bot", "--role", "admin").split(
                separator: "\n"
            )
            let lines = granted.filter { !$0.hasPrefix("address: ") || $0.contains("\(first.address):") }
            let login = try node.file("login", lines.joined(separator: "\n") + "\n")
            let script = "printf one$A >/tmp/page; httpd -h /tmp; while :; do test -e /busy || sleep 1; done"
            let service =
                #"{image: "\#(image)", command: [sh, -c, "\#(script)"], ports: ["8080:80"], x-machines: [node-1], stop_signal: KILL}"#
            try await node.inProject(
                "printf 'name: site\\nservices: {web: %s}' '\(service)' >compose.yaml; git init -q; \(Self.commit); git clone -q . ../clone"
            )
            func start(_ name: String, _ arguments: String...) throws -> BackgroundProcess {
                let words =
                    ["-C", "\(node.directory)/clone"] + node.wrapper + [BuiltProduct.path(name), login] + arguments
                return try BackgroundProcess("env", words, log: "\(node.directory)/\(name).log")
            }
            func count(_ text: String, in process: BackgroundProcess) throws -> Int {
                try String(contentsOfFile: process.log, encoding: .utf8).ranges(of: text).count
            }
            let (bot, scaler) = (try start("GitDeploy", "1"), try start("Autoscaler", "site.web", "0.05", "2", "2"))
            defer { for process in [bot, scaler] { process.kill() } }
            try await eventually("the first commit is deployed") { try count("deployed ", in: bot) == 1 }
            try await expectEqual(node.inProject("get page"), "one")

            let follow = "$0 login $1 && STELLAR_CONTEXT=default exec $0 events -f -o json site"
            let home = ["HOME=\(node.directory)/viewer", "XDG_CONFIG_HOME="]
            let shell = ["sh", "-c", "mkdir $HOME; " + follow, BuiltProduct.path("sctl"), login]
            let events = try BackgroundProcess("env", home + node.wrapper + shell, log: "\(node.directory)/events.log")
            defer { events.kill() }
            try await eventually("sctl follows the events") { try count("replica_state", in: events) > 0 }

            try await first.unplug()
            try await node.inProject("sed -i 's/printf one/exit 1; &/' compose.yaml; \(Self.commit)")
            try await eventually("the broken commit fails", within: .seconds(240)) {
                try count("was rolled back", in: bot) == 1
            }
            try await node.inProject("sctl exec site.web -- touch /busy")
            try await eventually("it scales up") { try count("from 1 to 2", in: scaler) == 1 }
            try await node.inProject("for n in 0 1; do sctl exec site.web.$n -- rm -f /busy; done")
            try await eventually("it scales down") { try count("from 2 to 1", in: scaler) == 1 }
            scaler.kill()
            try expectEqual(count("was rolled back", in: bot) + count("drift", in: bot), 1)

            try await node.inProject("sed -i 's/exit 1; printf one/printf two/' compose.yaml; \(Self.commit)")
            try await eventually("the fix is deployed") { try count("deployed ", in: bot) == 2 }
            try await expectValue(node.sctl("apps", "inspect", "site", "-o", "json")) { $0.contains("-f compose.yaml") }
            try await expectEqual(node.inProject("get page; A=! sctl deploy; get page"), "twotwo!")
            try await eventually("the drift is reported") {
                try count("drift: a deploy would set process", in: bot) > 0
            }
            try await eventually("sctl has moved too", within: .seconds(120)) {
                try count("rollback_started", in: events) > 0
            }
        }
    }

    @Test(.requires(.buildah)) func theBotBuildsImages() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let node = cluster.nodes[0]
            try await node.start()
            let login = try node.file("login", await node.sctl("access", "grant", "bot", "--role", "deploy"))
            let storage = try node.file(
                "storage.conf",
                "[storage]\ndriver = \"vfs\"\ngraphroot = \"\(node.directory)/graph\"\nrunroot = \"\(node.directory)/run\"\n"
            )
            try await node.inProject(
                """
                cp /bin/busybox .; printf one > page
                printf 'FROM scratch\\nCOPY busybox page /\\nCMD ["/busybox", "httpd", "-f"]\\n' > Dockerfile
                echo '{name: site, services: {web: {build: ., ports: ["8080:80"], stop_signal: KILL}}}' > compose.yaml
                git init -q; \(Self.commit); git clone -q . ../clone
                """
            )
            let settings = [
                "-C", "\(node.directory)/clone", "STELLAR_BUILDER=buildah", "CONTAINERS_STORAGE_CONF=\(storage)",
            ]
            let words = settings + node.wrapper + [BuiltProduct.path("GitDeploy"), login, "1"]
            let bot = try BackgroundProcess("env", words, log: "\(node.directory)/bot.log")
            defer { bot.kill() }
            func wait(for text: String) async throws {
                try await eventually("the bot reports \(text)", within: .seconds(180)) {
                    try String(contentsOfFile: bot.log, encoding: .utf8).contains(text)
                }
            }
            try await wait(for: "as version 1")
            try await expectEqual(node.inProject("get page"), "one")
            try await node.inProject("git mv page moved; \(Self.commit)")
            try await wait(for: "could not build site.web")
            try await expectEqual(
                node.inProject("get page; git mv moved page; printf two > page; \(Self.commit)"),
                "one"
            )
            try await wait(for: "as version 2")
            try await expectEqual(node.inProject("get page"), "two")
        }
    }

    @Test func aDryRunFailsWhereTheDeployWould() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let other = try BackgroundProcess(
                "env",
                node.wrapper + ["busybox", "httpd", "-f", "-p", "8080"],
                log: "\(node.directory)/other.log"
            )
            defer { other.kill() }
            try await eventually("the port is taken") {
                try await node.inside("curl", "-s", "localhost:8080").status == 0
            }
            let cases = [
                #""\#(image)", ports: ["8080:80"]"#: "is in use by",
                #""\#(image)", volumes: [old:/old]"#: "external volume",
                #""\#(image)-typo""#: "not found",
            ]
            for (settings, reason) in cases {
                try await node.inProject(
                    "echo '{services: {web: {image: \(settings)}}, volumes: {old: {external: true}}}' >compose.yaml"
                )
                for flag in ["--dry-run", ""] {
                    try await expectValue(node.inProject("! sctl deploy --allow empty-volumes \(flag) 2>&1")) {
                        $0.contains(reason)
                    }
                }
            }
        }
    }
}
