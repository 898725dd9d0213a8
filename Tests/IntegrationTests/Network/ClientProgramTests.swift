import StellarTestKit
import Testing

/// Tests with real clients: the glibc and musl resolvers, DNS tools, and a browser.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .chromium, .musl),
    .timeLimit(.minutes(10))
)
struct ClientProgramTests {
    @Test func resolversAndBrowserReachServices() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let tools = ["dig", "drill", "getent"].map { "/usr/bin/\($0)" }
            let programs = try await StandInImages.programs(tools) + [try await Self.muslProgram(in: cluster.directory)]
            let image = try await cluster.push("clients", .busybox(further: [programs]))
            try await cluster.form()
            try await cluster.haveRoutes()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await first.sctl("apps", "create", "-f", first.file("shop.json", Self.app(image)))
            let page = try await second.address(of: "shop.page.0")
            let service = try #require(try await first.lookUp("shop.page.stellar").first)

            // Resolve the short name from another node.
            for (command, address) in [
                ("musl-lookup page", service), ("getent hosts page", service), ("nslookup page", service),
                ("dig +short page", service), ("drill page | grep '^page\\.'", service),
                ("getent ahostsv4 shop.page.stellar", service), ("musl-lookup page.0", page),
                ("musl-lookup tasks.page", page), ("getent hosts tasks.page", page),
            ] {
                let found = try await first.run("exec", "shop.client.0", "--", "sh", "-c", command).output
                #expect(found.contains(address), "\(command): \(found)")
            }
            for command in ["dig +short -x \(page)", "drill -x \(page)", "nslookup \(page)"] {
                let found = try await first.run("exec", "shop.client.0", "--", "sh", "-c", command).output
                #expect(found.contains("shop.page.0.stellar"), "\(command): \(found)")
            }
            try await expectValue(first.sctl("nameserver", "lookup", "--app", "shop", "page")) { $0.contains(service) }
            try await expectStatus(first.run("nameserver", "lookup", "page"), 4)
            for command in ["musl-lookup nobody", "getent hosts nobody"] {
                try await expectValue(first.run("exec", "shop.client.0", "--", "sh", "-c", command), "\(command)") {
                    $0.status != 0
                }
            }

            // A browser that trusts one node's CA trusts every node.
            let home = "\(cluster.directory)/home"
            let database = "sql:\(home)/.pki/nssdb"
            try await eventually("\(first.name) serves the page") {
                try await first.request("https://shop.test/") == "a page"
            }
            let root = "\(first.dataDirectory)/proxy/storage/pki/authorities/local/root.crt"
            try await ChildProcess.check("mkdir", ["-p", "\(home)/.pki/nssdb"])
            try await ChildProcess.check("certutil", ["-d", database, "-N", "--empty-password"])
            try await ChildProcess.check("certutil", ["-d", database, "-A", "-t", "C,,", "-n", "stellar", "-i", root])
            for node in cluster.nodes {
                try await eventually("the browser shows the page of \(node.name)") {
                    try await node.inside(
                        "env",
                        "HOME=\(home)",
                        "chromium",
                        "--headless",
                        "--no-sandbox",
                        "--disable-gpu",
                        "--user-data-dir=\(home)/\(node.name)",
                        "--host-resolver-rules=MAP shop.test 127.0.0.1",
                        "--dump-dom",
                        "https://shop.test/"
                    ).output.contains("a page")
                }
            }
        }
    }

    /// Builds a musl program that prints the IP addresses of a DNS name.
    private static func muslProgram(in directory: String) async throws -> ImageBuilder.Entry {
        let source = """
            #include <arpa/inet.h>
            #include <netdb.h>
            #include <stdio.h>

            int main(int count, char **arguments) {
                struct addrinfo *found;
                if (count != 2 || getaddrinfo(arguments[1], "80", NULL, &found) != 0) return 1;
                for (; found; found = found->ai_next) {
                    char text[INET6_ADDRSTRLEN];
                    if (found->ai_family != AF_INET) continue;
                    puts(inet_ntop(AF_INET, &((struct sockaddr_in *)found->ai_addr)->sin_addr, text, sizeof text));
                }
                return 0;
            }

            """
        let (file, program) = ("\(directory)/lookup.c", "\(directory)/musl-lookup")
        try TemporaryDirectory.write(source.utf8, to: file)
        try await ChildProcess.check("musl-gcc", ["-static", file, "-o", program])
        return .init("usr/bin/musl-lookup", .copy(program))
    }

    private static func app(_ image: String) -> String {
        let server = "mkdir /tmp/www && echo a page > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www"
        return """
            {"name": "shop", "services": [
                {"name": "client", "image": "\(image)", "node": "node-0", "stop_grace_period": "200ms",
                 "process": {"args": ["sleep", "100000"]}},
                {"name": "page", "image": "\(image)", "node": "node-1", "stop_grace_period": "200ms",
                 "process": {"args": ["sh", "-c", "\(server)"]},
                 "endpoints": [{"service": "http", "protocol": "http", "host": "shop.test", "port": 8080,
                                "config": {"tls": true}}]}
            ]}
            """
    }
}
