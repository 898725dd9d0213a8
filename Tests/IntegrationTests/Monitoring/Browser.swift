import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

/// A headless Chromium on a host of the lab, controlled through W3C WebDriver.
struct Browser {
    private static let driver = "http://127.0.0.1:9515"

    private let host: StellarCluster.Node
    private var session = ""

    /// - Parameter hostRule: Resolves a name, as in `MAP shop.test 10.77.0.1`.
    static func with(
        on host: StellarCluster.Node,
        hostRule: String,
        _ body: (Browser) async throws -> Void
    ) async throws {
        // Use a separate PID namespace, so that killing the driver also kills all browser processes.
        let command =
            host.wrapper + ["unshare", "--pid", "--kill-child", "--mount-proc", "chromedriver", "--port=9515"]
        let server = try BackgroundProcess(
            command[0],
            Array(command.dropFirst()),
            log: host.file("chromedriver.log", ""),
            environment: ["HOME": host.directory]
        )
        defer { server.kill() }
        var browser = Browser(host: host)
        try await eventually("chromedriver runs", every: .milliseconds(200)) {
            try await host.inside("curl", "-s", "--noproxy", "*", "\(driver)/status").status == 0
        }
        let flags = [
            "--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server", "--window-size=1280,900",
            "--user-data-dir=\(host.directory)/browser", "--host-resolver-rules=\(hostRule)",
        ].map(JSONNode.quotedString).joined(separator: ",")
        let capabilities = """
            {"acceptInsecureCerts": true, "timeouts": {"script": 300000}, "goog:chromeOptions": {"args": [\(flags)]}}
            """
        let created = try await browser.post("", #"{"capabilities": {"alwaysMatch": \#(capabilities)}}"#)
        browser.session = "/" + (try #require(created["sessionId"]?.scalar))
        do {
            try await body(browser)
        } catch {
            print("The page was:\n\((try? await browser.text()) ?? "")")
            throw error
        }
        try await browser.post("/goog/cdp/execute", #"{"cmd": "Browser.close", "params": {}}"#, mayFail: true)
    }

    @discardableResult
    private func post(_ path: String, _ body: String, mayFail: Bool = false) async throws -> JSONNode {
        let file = try host.file("webdriver.json", body)
        let url = "\(Self.driver)/session\(session)\(path)"
        let output = try await host.inside("curl", "-s", "--noproxy", "*", "--data-binary", "@\(file)", url).output
        guard !mayFail else { return JSONNode(.null) }
        let value = try #require(try JSONReader.read(Array(output.utf8), maximumSize: 16 << 20)["value"])
        try #require(value["error"] == nil, "\(output.prefix(1000))")
        return value
    }

    func open(_ url: String) async throws { try await post("/url", #"{"url": \#(JSONNode.quotedString(url))}"#) }

    /// Runs the body of an async JavaScript function, and returns its result as a string.
    @discardableResult
    func run(_ script: String) async throws -> String {
        let wrapped = JSONNode.quotedString("return (async () => { \(script)\n })().then(String)")
        return try await post("/execute/sync", #"{"script": \#(wrapped), "args": []}"#).scalar ?? ""
    }

    /// The visible text of the page, with single spaces between its words.
    func text() async throws -> String { try await run(#"return document.body.innerText.replace(/\s+/g, ' ')"#) }

    func waitFor(_ texts: String...) async throws {
        try await eventually("the page shows \(texts)", within: .seconds(180), every: .milliseconds(300)) {
            texts.allSatisfy(try await text().contains)
        }
    }

    /// Focuses an element and presses keys, as a user without a mouse does. `\n` is Enter.
    func press(_ keys: String, in selector: String) async throws {
        let query = #"{"using": "css selector", "value": \#(JSONNode.quotedString(selector))}"#
        let element = try #require(try await post("/element", query).objectMembers?.first?.node.scalar)
        let text = JSONNode.quotedString(keys.replacing("\n", with: "\u{E007}"))
        try await post("/element/\(element)/value", #"{"text": \#(text)}"#)
    }

    /// Emulates a phone in dark mode, or returns to a desktop in light mode.
    func emulatePhone(_ isPhone: Bool) async throws {
        let size = #"{"width": \#(isPhone ? 390 : 1280), "height": 800, "deviceScaleFactor": 1, "mobile": false}"#
        let media = #"{"features": [{"name": "prefers-color-scheme", "value": "\#(isPhone ? "dark" : "light")"}]}"#
        for (command, parameters) in [("setDeviceMetricsOverride", size), ("setEmulatedMedia", media)] {
            try await post("/goog/cdp/execute", #"{"cmd": "Emulation.\#(command)", "params": \#(parameters)}"#)
        }
    }

    /// Checks that axe finds no serious problem, and that the page is no wider than the window.
    func checkAccessibility(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        if try await run("return typeof axe") == "undefined" {
            try await run(String(contentsOfFile: Requirement.axePath, encoding: .utf8))
        }
        let problems = try await run(
            """
            const found = (await axe.run()).violations.filter(rule => ['serious', 'critical'].includes(rule.impact));
            const wide = [document.documentElement, ...document.querySelectorAll('.card')].filter(box => box.scrollWidth > box.clientWidth);
            return [...found.map(rule => `${rule.id}: ${rule.nodes[0].html}`), ...wide.map(box => `too wide: ${box.innerText}`)];
            """
        )
        #expect(problems.isEmpty, sourceLocation: sourceLocation)
    }
}
