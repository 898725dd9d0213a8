import FoundationEssentials
import StellarTestKit
import Testing

/// The dashboard in Chromium, on a laptop that reaches three nodes. One test, because the lab and the browser are slow to start.
@Suite(
    .tags(.needsAxe),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .webDriver),
    .timeLimit(.minutes(15))
)
struct DashboardTests {
    private typealias Node = StellarCluster.Node

    private static let markup = "<img src=x onerror=window.hacked=1>"

    /// A replica of this app is healthy as soon as the file `/ready` exists.
    private static func app(version: Int, isReady: Bool) -> String {
        """
        name: shop
        services:
          - name: web
            image: busybox
            replicas: 2
            stop_grace_period: 1ms
            endpoints: ["shop.test:80/https", "10.77.0.2:80/http"]
            health_check: {type: exec, command: [test, -e, /ready], interval: 500ms, timeout: 30s, start_period: 10m}
            process:
              env: [PASSWORD=hunter\(version), "<img>=\(version)"]
              args: [sh, -c, 'echo "\(markup)"; echo hello > /index.html; \(isReady ? "touch /ready;" : "") exec httpd -f -h /']
          - name: db
            image: busybox
            node: node-1
            stop_grace_period: 1ms
            volumes: [{name: data, destination: /data}]
            process: {args: [httpd, -f]}
            endpoints: [{service: db, protocol: tcp, port: 80}]
          - name: report
            image: busybox
            job: {manual: true}
            process: {args: [sh, -c, 'echo no orders found; exit 3']}
        """
    }

    @Test func operatorMonitorsAndManagesCluster() async throws {
        try await StellarCluster.with(4, containerd: .shared) { cluster in
            let (nodes, laptop) = (Array(cluster.nodes.prefix(3)), cluster.nodes[3])
            _ = try await cluster.push("library/busybox", .busybox())
            for node in nodes {
                node.flags = node === nodes[0] ? [] : ["--peer", nodes[0].address]
                try await node.start()
            }
            for node in nodes { try await node.sees(nodes.map { ($0, "alive") }) }
            try await nodes[0].sctl("deploy", "-f", nodes[0].file("shop.yaml", Self.app(version: 1, isReady: true)))

            let (tunnel, link) = try await startTunnel(on: laptop, grantedBy: nodes[0])
            defer {
                tunnel.kill()
                print("sctl dashboard printed:\n\((try? String(contentsOfFile: tunnel.log, encoding: .utf8)) ?? "")")
            }
            try await Browser.with(on: laptop, hostRule: "MAP *.test \(nodes[1].address)") { browser in
                try await logIn(browser, link: link)
                try await watchRollout(browser, on: nodes[0])
                try await act(browser, checkingOn: nodes[1])
                try await readMarkup(browser)
                try await findTheLogOfAFailedDeploy(browser, on: nodes[0])
                try await checkPages(browser)
                try await showSites(browser, on: nodes[2])
                try await watchBackup(browser, on: nodes[0])
                try await tryOtherOrigins(browser, dashboard: String(link.prefix { $0 != "#" }), from: laptop)
                try await useViewLogin(browser, grantedBy: nodes[1])

                try await browser.open("\(link.prefix { $0 != "#" })#/nodes")
                try await watchFaults(browser, in: cluster)
                try await manageNodes(browser, admitting: laptop, through: nodes[1])
                try await nodes[1].sctl("access", "revoke", "alice")
                try await browser.waitFor("The connection was lost", "From node-1")
                try await eventually("sctl gives up") {
                    try String(contentsOfFile: tunnel.log, encoding: .utf8).contains("Error:")
                }
            }
        }
    }

    /// Runs `sctl dashboard` with an admin's login, and returns the link that it prints.
    private func startTunnel(on laptop: Node, grantedBy node: Node) async throws -> (BackgroundProcess, String) {
        let login = try laptop.file(
            "alice.login",
            await node.sctl("access", "grant", "alice", "--role", "admin")
        )
        try await requireStatus(laptop.asUser("sctl login \(login)"), 0)
        let context = try await laptop.asUser("sctl context list -o name").output.prefix { !$0.isNewline }
        let command = laptop.wrapper + [BuiltProduct.path("sctl"), "--context", String(context), "dashboard"]
        let tunnel = try BackgroundProcess(
            command[0],
            Array(command.dropFirst()),
            log: laptop.file("tunnel.log", ""),
            environment: ["HOME": laptop.directory, "XDG_CONFIG_HOME": ""]
        )
        let link = try await eventually("sctl prints a link") {
            try String(contentsOfFile: tunnel.log, encoding: .utf8).split(separator: "\n").first {
                $0.hasPrefix("http://")
            }
        }
        return (tunnel, String(link))
    }

    private func logIn(_ browser: Browser, link: String) async throws {
        try await browser.open(String(link.prefix { $0 != "#" }))
        try await browser.waitFor("Log in")
        try await browser.checkAccessibility()
        try await browser.open(link)
        try await browser.waitFor("Everything is running", "3 of 3 nodes up", "Live from node-0", "alice", "shop.test")
        try await expectEqual(browser.run("return location.hash + document.cookie"), "#/")
        // The link works once.
        let code = link.drop { $0 != "=" }.dropFirst()
        let again =
            "return (await fetch('/v1/login', {method: 'POST', body: JSON.stringify({code: '\(code)'})})).status"
        try await expectEqual(browser.run(again), "401")
    }

    private func watchRollout(_ browser: Browser, on node: Node) async throws {
        try await browser.press("\n", in: "a[href='#/apps/shop']")
        let file = try node.file("shop.yaml", Self.app(version: 2, isReady: false))
        async let deploy = node.sctl("deploy", "-f", file)
        for progress in ["2 replicas left", "Deploying"] {
            try await browser.waitFor(progress, "old version", "Starting")
            let shown = try await eventually("a new replica waits for its check") {
                try await browser.text().firstMatch(of: /(web\.\d) node-\d Starting/)?.1
            }
            try await eventually("\(shown) runs", every: .milliseconds(300)) {
                try await node.run("exec", "shop.\(shown)", "--", "touch", "/ready").status == 0
            }
            try await eventually("\(shown) is healthy", every: .milliseconds(300)) {
                try await browser.text().contains(try Regex("\(shown) node-. Healthy"))
            }
        }
        _ = try await deploy
        try await browser.waitFor("v2 current", "web.process.env.PASSWORD: (secret)", "web.process.env.<img>: (secret)")
    }

    private func act(_ browser: Browser, checkingOn node: Node) async throws {
        // A service with one replica takes one row, and a rollback needs no scrolling.
        try await browser.waitFor("db busybox:latest node-1")
        let button = #"document.querySelector("[aria-label='Roll back shop to v1']")"#
        try await eventually("the button is on the first screen", every: .milliseconds(300)) {
            try await browser.run("return \(button).getBoundingClientRect().bottom + scrollY < 800") == "true"
        }
        // The overview has the same button, beside the last change.
        try await browser.run("location.hash = '#/'")
        try await browser.waitFor("Last change", "v2 deploy", "Roll back to v1")
        try await browser.press("\n", in: "[aria-label='Roll back shop to v1']")
        try await browser.checkAccessibility()
        try await browser.press("\n", in: "dialog .primary")
        try await browser.waitFor("Rolled back shop to v1.")
        try await expectEqual(node.sctl("exec", "shop.web", "--", "sh", "-c", "echo $PASSWORD"), "hunter1\n")
        try await browser.waitFor("v3 rollback to 1")
        try await expectValue(browser.text()) { !$0.contains("Roll back to") }
        try await browser.run("location.hash = '#/apps/shop'")
        try await browser.waitFor("v3 current")

        try await browser.press("\n", in: "[aria-label='Scale shop.web']")
        // The up arrow key, from 2 to 3.
        try await browser.press("\u{E013}\n", in: "dialog input")
        try await browser.waitFor("Scaled shop.web.", "3/3")
        try await expectEqual(node.sctl("ps", "shop.web", "-o", "name").split(separator: "\n").count, 3)

        // One click leads from the failure to its log.
        try await browser.press("\n", in: "[aria-label='Run shop.report']")
        try await browser.press("\n", in: "dialog .primary")
        try await browser.waitFor("The last run of the job shop.report failed.")
        try await browser.press("\n", in: ".alert a")
        try await browser.waitFor("no orders found")
    }

    private func readMarkup(_ browser: Browser) async throws {
        try await browser.run("location.hash = '#/logs/shop'")
        try await browser.waitFor(Self.markup, "no orders found")
        try await browser.press("ONERROR", in: "[type=search]")
        try await browser.waitFor("lines of the last")
        try await expectValue(browser.text()) { !$0.contains("no orders found") }
        try await expectEqual(browser.run("return document.querySelectorAll('main img').length"), "0")
        // The daemon refuses such a name, so only a link can contain it.
        try await browser.run("location.hash = '#/apps/' + encodeURIComponent('\(Self.markup)')")
        try await browser.waitFor("no app named \(Self.markup)")
        try await expectEqual(browser.run("return [document.querySelectorAll('main img').length, window.hacked]"), "0,")
        let injection = "try { document.body.innerHTML = '<b>' } catch (error) { return error.name }"
        try await expectEqual(browser.run(injection), "TypeError")
    }

    private func findTheLogOfAFailedDeploy(_ browser: Browser, on node: Node) async throws {
        let broken = Self.app(version: 3, isReady: true).replacing("echo hello >", with: "echo bad config; exit 2; >")
        try await expectStatus(node.run("deploy", "-f", node.file("shop.yaml", broken)), 9)
        try await browser.run("location.hash = '#/'")
        try await browser.waitFor("The last deploy of shop failed and was rolled back.", "v4 failed deploy")
        try await browser.press("\n", in: ".alert [aria-label^='Logs of shop.web']")
        try await browser.waitFor("bad config")
        try await expectValue(browser.text()) { !$0.contains("lost the connection") }
    }

    private func checkPages(_ browser: Browser) async throws {
        for (page, text) in [
            ("", "Recent activity"), ("apps/shop", "p95"), ("logs/shop", "Follow"), ("nodes", "Connectivity"),
            ("risks", "shop.data Data is lost"),
        ] {
            try await browser.run("location.hash = '#/\(page)'")
            try await browser.waitFor(text)
            for isPhone in [true, false] {
                try await browser.emulatePhone(isPhone)
                try await browser.checkAccessibility()
            }
        }
    }

    private func showSites(_ browser: Browser, on node: Node) async throws {
        try await node.sctl("node", "label", node.name, "site=berlin")
        try await node.inProject(
            """
            mkdir sites; touch sites/berlin.env
            echo '{name: till, services: {web: {image: busybox, command: httpd -f, stop_signal: KILL}}}' > compose.yaml
            sctl deploy --sites
            """
        )
        try await browser.run("location.hash = '#/'")
        try await browser.waitFor("Sites of till", "berlin Running")
        try await browser.checkAccessibility()
        try await node.sctl("rm", "till-berlin", "--yes")
        try await node.sctl("node", "label", node.name, "site-")
        try await browser.run("location.hash = '#/risks'")
    }

    private func watchBackup(_ browser: Browser, on node: Node) async throws {
        try await node.sctl("exec", "shop.db", "--", "sh", "-c", "head -c 3072 /dev/urandom > /data/file")
        try await node.sctl("backups", "setup", "\(node.directory)/repository")
        try await node.sctl("backups", "run")
        try await browser.waitFor("10.77.0.2 points only to this node")
        try await browser.waitFor("shop.data Recent writes are lost", "You can restore its backup", "ago, 3 KiB")
        try await expectValue(browser.text()) { !$0.contains("Data is lost") }
    }

    /// A deployed app's page must not reach the API, even if it has a valid token.
    private func tryOtherOrigins(_ browser: Browser, dashboard: String, from laptop: Node) async throws {
        let token = try await browser.run("return sessionStorage.token")
        let origin = String(dashboard.dropLast())
        for (header, status) in [
            ("Origin: \(origin)", "200"), ("Origin: \(origin)0", "403"), ("Origin: null", "403"),
            ("Host: evil.test", "403"),
        ] {
            let options = ["-o", "/dev/null", "-w", "%{http_code}", "-H", header, "--oauth2-bearer", token]
            try await expectEqual(
                laptop.inside(["curl", "-s", "--noproxy", "*", "\(dashboard)v1/apps"] + options).output,
                status
            )
        }
        // A tunnel's token is useless to whoever binds the local port after sctl has exited.
        let direct = ["curl", "-sk", "--noproxy", "*", "--oauth2-bearer", token, "https://10.77.0.1:9001/v1/apps"]
        try await expectValue(laptop.inside(direct).output) { $0.contains("a valid bearer token is required") }
        try await browser.open("http://localhost:9515/status")
        let attack = "fetch('\(dashboard)v1/apps', {headers: {Authorization: 'Bearer \(token)'}})"
        try await expectEqual(browser.run("return \(attack).then(() => 'read', () => 'blocked')"), "blocked")
    }

    private func useViewLogin(_ browser: Browser, grantedBy node: Node) async throws {
        try await expectValue(node.run("dashboard", "--publish", "shop.test").errors) {
            $0.contains("the app shop uses")
        }
        try await node.sctl("dashboard", "--publish", "dashboard.test")
        let thief = try node.file(
            "thief.yaml",
            Self.app(version: 1, isReady: true).replacing("shop.test", with: "dashboard.test")
        )
        try await expectValue(node.run("deploy", "--yes", "-f", thief).errors) {
            $0.contains("which the published dashboard needs")
        }

        let login = try node.file("bob.login", await node.sctl("access", "grant", "bob", "--role", "view"))
        let script = "sctl login \(login) >&2; sctl --context $(sctl context list -o name) dashboard --link"
        let link = try await node.asUser(script).output.filter { !$0.isNewline }
        try #require(link.hasPrefix("https://dashboard.test/#login="))
        try await eventually("the proxy serves the dashboard", every: .milliseconds(300)) {
            try await node.request("https://dashboard.test/").contains("<title>Stellar")
        }
        // A container on the host network could take a loopback port while the daemon restarts, and would get the tokens.
        try await expectValue(node.inside("ss", "-Hltnp", "src", "127.0.0.6").output) { $0.isEmpty }
        try await browser.open(link)
        try await browser.waitFor("Live from node-1", "bob")
        try await browser.run("location.hash = '#/apps/shop'")
        try await browser.waitFor("v3 current", "shop.data")
        try await expectEqual(
            browser.run(
                "return [...document.querySelectorAll('main button')].map(button => button.innerText).filter(text => !text.includes('hour'))"
            ),
            ""
        )
        let answers = try await browser.run(
            """
            const ask = (path, method, body) => fetch(path, {method, body, headers: {Authorization: `Bearer ${localStorage.token}`}});
            const refused = [ask('/v1/apps/shop/restart', 'POST'), ask('/v1/apps/shop.web/scale', 'POST', '{"replicas": 0}'), ask('/v1/nodes/node-0/drain', 'POST'), ask('/v1/admission')];
            const read = ['', '/shop', '/shop/history', '/shop/why'].map(async path => (await ask('/v1/apps' + path)).text());
            return [...(await Promise.all(refused)).map(response => response.status), ...await Promise.all(read)];
            """
        )
        #expect(
            answers.hasPrefix("403,403,403,403,") && answers.contains("definition")
                && !answers.contains(/hunter|PASSWORD/)
        )
        try await node.sctl("access", "revoke", "bob")
        try await browser.waitFor("Your session has ended.")
    }

    private func manageNodes(_ browser: Browser, admitting host: Node, through node: Node) async throws {
        try await browser.press("\n", in: "[aria-label='Drain node-2']")
        try await browser.press("\n", in: "dialog .primary")
        try await browser.waitFor("Draining", "Uncordon")
        try await expectValue(node.sctl("cluster", "nodes")) { $0.contains("draining") }

        try await node.sctl("cluster", "admission", "close")
        host.flags = ["--peer", node.address]
        try host.launch()
        try await browser.waitFor("1 host waiting to join")
        let rows = try await node.sctl("cluster", "admission").split(separator: "\n").map { $0.split(separator: " ") }
        let code = try #require(rows.first { $0[0] == host.name })[1]
        try await browser.press("\n", in: "[aria-label='Admit \(host.name)']")
        try await browser.press("\(code)\n", in: "dialog input")
        try await browser.waitFor("\(host.name) \(host.address) Up")
    }

    private func watchFaults(_ browser: Browser, in cluster: StellarCluster) async throws {
        let nodes = cluster.nodes
        func row(_ node: Node, _ status: String) -> String { "\(node.name) \(node.address) \(status)" }
        try await browser.waitFor(row(nodes[1], "Up"), row(nodes[2], "Up"))

        // The page is on the smaller side, which cannot know whether the others are down.
        try await cluster.split([[nodes[0], nodes[3]], [nodes[1], nodes[2]]])
        try await browser.run("location.hash = '#/'")
        try await browser.waitFor("node-0 can reach only 1 of 3 nodes", "node-1 Unknown", "node-2 Unknown")
        try await browser.checkAccessibility()
        try await cluster.heal()
        try await browser.run("location.hash = '#/nodes'")
        try await browser.waitFor(row(nodes[1], "Up"), row(nodes[2], "Up"), "Live from node-0")

        // The node that serves the page disappears without closing its connections.
        try await nodes[0].unplug()
        nodes[0].kill()
        try await browser.waitFor("Live from node-1", row(nodes[0], "Down"), "node-0 ? ? node-1 ✕ ✓")
        try await browser.checkAccessibility()
        try await nodes[0].replug()
    }
}
