import FoundationEssentials
import StellarTestKit
import Testing

/// The runnable parts of a documentation page.
///
/// A code block with `title="NAME"` is a file that the reader saves. In a `console` block, commands follow `$ `, and the lines
/// below a command are excerpts of its output, in which `...` stands for any text. Other blocks are not run.
struct Guide {
    struct Step {
        /// The heading above the block.
        var section: String
        var command: String
        var output: [String] = []
    }

    let path: String
    private(set) var steps: [Step] = []

    /// - Parameter path: relative to the repository's root.
    init(_ path: String) throws {
        self.path = path
        let file = Checkout.path(path)
        let text = try String(contentsOfFile: file, encoding: .utf8)
        var section = ""
        for (index, part) in text.split(separator: "```", omittingEmptySubsequences: false).enumerated() {
            let lines = part.split(separator: "\n").map(String.init)
            if index.isMultiple(of: 2) {
                section = lines.last { $0.hasPrefix("## ") }.map { String($0.dropFirst(3)) } ?? section
            } else if let block = part.wholeMatch(of: /(?s)\w+ title="([^"]+)"\n(.*)/) {
                // The lab has no package mirror. Its base images already contain the packages.
                let content = block.2.replacing(/RUN (apt-get|pip) (.*\\\n)*.*\n/, with: "")
                let command =
                    "mkdir -p \"$(dirname \(block.1))\"; cat > \(block.1) << 'END-OF-FILE'\n\(content)END-OF-FILE"
                steps.append(Step(section: section, command: command))
            } else if lines.first == "console" {
                try #require(lines.dropFirst().first?.hasPrefix("$ ") == true, "\(path): \(part)")
                for line in lines.dropFirst() {
                    if line.hasPrefix("$ ") {
                        steps.append(Step(section: section, command: String(line.dropFirst(2))))
                    } else if steps[steps.count - 1].command.hasSuffix("\\") {
                        steps[steps.count - 1].command += "\n" + line
                    } else {
                        steps[steps.count - 1].output.append(line)
                    }
                }
            }
        }
    }

    /// The index of the first step below a heading.
    func start(of section: String) throws -> Int {
        try #require(steps.firstIndex { $0.section.hasSuffix(section) }, "\(path) has no commands in \"\(section)\"")
    }
}

/// Three nodes on which a reader can follow the documentation: the registry has the images that it names, and its host names
/// lead to `node-0` and get certificates from an ACME server.
struct GuideLab {
    let cluster: StellarCluster

    static func with(_ guides: [Guide], _ body: (GuideLab) async throws -> Void) async throws {
        let commands = guides.flatMap(\.steps).map(\.command).joined(separator: "\n")
        try await StellarCluster.with(3, containerd: .each) { cluster in
            try await pushImages(namedIn: commands, to: cluster)
            let address = cluster.nodes[0].address
            let hosts = Set(commands.matches(of: /[a-z.-]*example\.com/).map { String($0.output) })
            let acme = try await Pebble(cluster, names: Dictionary(uniqueKeysWithValues: hosts.map { ($0, address) }))
            defer { acme.stop() }
            let table = "127.0.0.1 localhost\n" + hosts.map { "\(address) \($0)\n" }.joined()
            try TemporaryDirectory.write(table.utf8, to: "\(cluster.directory)/hosts")
            try await cluster.form(["--proxy-acme-directory", acme.directory, "--proxy-acme-roots", acme.roots])
            try await cluster.haveRoutes()
            try await acme.saveIssuerRoot(to: "\(cluster.directory)/issuer.pem")
            try await body(GuideLab(cluster: cluster))
        }
    }

    private static func pushImages(namedIn commands: String, to cluster: StellarCluster) async throws {
        _ = try await cluster.push("library/busybox", .busybox())
        if commands.contains("redis:alpine") { try await cluster.pushRedis() }
        if commands.contains("postgres:17") {
            _ = try await cluster.push("library/postgres", tag: "17", PostgresImage.builder())
        }
        let images = try await ShopImages()
        _ = try await cluster.push("library/nginx", images.plainNginx())
        for (name, tag) in [("debian", "12-slim"), ("python", "3.13-slim")] where commands.contains("\(name):\(tag)") {
            _ = try await cluster.push("library/\(name)", tag: tag, images.plainPython())
        }
    }

    /// Runs steps in one shell on `node-0`, and checks that each succeeds and prints what the page shows.
    func run(_ steps: some Collection<Guide.Step>, of guide: Guide) async throws {
        let node = cluster.nodes[0]
        let mark = "=== "
        let commands = steps.enumerated().map {
            "echo '\(mark)\($0)'\n\($1.command)\nstatus=$?; [ $status = 0 ] || exit $status\n"
        }
        let script = try node.file("guide.sh", setup(for: guide) + commands.joined())
        let result = try await node.inside("unshare", "--mount", "bash", script)
        let outputs = result.output.split(separator: mark).map { $0.drop { $0 != "\n" } }
        for (step, output) in zip(steps, outputs) {
            print("\(guide.path): $ \(step.command.prefix { $0 != "\n" })\(output)", terminator: "")
            for line in step.output {
                #expect(
                    Self.matches(output, excerpt: line),
                    "\(guide.path): \(step.command): no \"\(line)\" in\(output)"
                )
            }
        }
        let last = zip(steps, outputs).map { "\($0.command)\($1)" }.last ?? result.errors
        try #require(result.status == 0 && outputs.count == steps.count, "\(guide.path): \(last)")
    }

    /// Whether one line of `output` contains the excerpt. The width of table columns does not matter.
    private static func matches(_ output: Substring, excerpt: String) -> Bool {
        func squeezed(_ text: Substring) -> String { text.split(whereSeparator: \.isWhitespace).joined(separator: " ") }
        let parts = excerpt.split(separator: "...").map(squeezed)
        return output.split(whereSeparator: \.isNewline).map(squeezed).contains { line in
            parts.allSatisfy(line.contains)
        }
    }

    private func setup(for guide: Guide) -> String {
        let node = cluster.nodes[0]
        let home = "\(node.directory)/guides"
        let directory = "\(home)/\(guide.path.lowercased().filter(\.isLetter))"
        return """
            exec 2>&1 < /dev/null
            set -o pipefail
            trap 'kill $(jobs -p) 2> /dev/null' EXIT
            mount --bind \(cluster.directory)/hosts /etc/hosts
            mkdir -p \(directory); cd \(directory)
            unset XDG_CONFIG_HOME http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
            export HOME=\(home) STELLAR_ADDR=\(node.socket) PATH=$(dirname \(BuiltProduct.path("sctl"))):$PATH
            export CURL_CA_BUNDLE=\(cluster.directory)/issuer.pem
            echo 'max-time = 60' > ~/.curlrc
            export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot
            docker() { buildah "$@"; }
            export CONTAINERS_STORAGE_CONF=~/storage.conf CONTAINERS_REGISTRIES_CONF=~/registries.conf
            printf '[storage]\\ndriver = "vfs"\\ngraphroot = "%s/graph"\\nrunroot = "%s/run"\\n' ~ ~ > ~/storage.conf
            cat > ~/registries.conf << END
            unqualified-search-registries = ["docker.io"]
            [[registry]]
            prefix = "docker.io"
            location = "\(cluster.registry?.host ?? "")"
            insecure = true
            END

            """
    }
}
