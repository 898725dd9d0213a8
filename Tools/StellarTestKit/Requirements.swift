import Glibc
import StellarSystem
import Synchronization
package import Testing

/// A capability of the machine that a suite needs.
package struct Requirement: Sendable, Hashable {
    /// The name in `STELLAR_REQUIRE`.
    package let name: String
    /// Instructions for meeting the requirement.
    package let remedy: String
    private let probe: @Sendable () async -> Bool

    /// A requirement for one suite.
    ///
    /// - Parameter probe: whether it is met; called once per process.
    package init(_ name: String, remedy: String, probe: @escaping @Sendable () async -> Bool) {
        self.name = name
        self.remedy = remedy
        self.probe = probe
    }

    package static func == (left: Requirement, right: Requirement) -> Bool { left.name == right.name }
    package func hash(into hasher: inout Hasher) { hasher.combine(name) }

    private static let results = Mutex<[String: Bool]>([:])

    /// Whether the machine meets the requirement.
    package func isMet() async -> Bool {
        if let known = Self.results.withLock({ $0[name] }) { return known }
        let result = await probe()
        Self.results.withLock { $0[name] = result }
        return result
    }

    /// Whether tests fail, instead of being skipped, if the requirement is not met. Set `STELLAR_REQUIRE` to a
    /// comma-separated list of names, or to `all` for everything that Debian can provide.
    package var isEnforced: Bool {
        guard let list = getenv("STELLAR_REQUIRE").map({ String(cString: $0) }) else { return false }
        let names = list.split { $0 == "," || $0 == " " }
        return names.contains { $0 == name || $0 == "all" && self != .s3 }
    }
}

extension Requirement {
    /// Effective user 0.
    package static let root = Requirement("root", remedy: "run as root") { geteuid() == 0 }

    /// The namespaces of `scripts/test/isolate.sh`. Without them, a test that uses root's privileges would change the host.
    fileprivate static let isolation = Requirement("isolation", remedy: "as root, run scripts/test/test.py only SUITE")
    {
        getenv("STELLAR_TEST_ISOLATED") != nil
    }

    /// A program in `PATH`.
    package static func program(_ name: String, from package: String? = nil) -> Requirement {
        Requirement(name, remedy: "apt-get install \(package ?? name)") { finds([name]) }
    }

    /// Permission to create network namespaces.
    package static let netns = Requirement("netns", remedy: "run as root with CAP_SYS_ADMIN, install iproute2 sqlite3")
    {
        // A cluster of namespaces reads its stores with sqlite3, to see when they agree.
        await succeeds("unshare", ["--net", "ip", "link", "set", "lo", "up"]) && finds(["sqlite3"])
    }

    /// containerd, its shim, runc and ctr, and permission to use them.
    package static let containerd = Requirement("containerd", remedy: "as root, apt-get install containerd runc") {
        geteuid() == 0 && finds(["containerd", "ctr", "runc", "containerd-shim-runc-v2"])
    }

    /// The plugins of containernetworking-plugins.
    package static let cni = Requirement("cni", remedy: "apt-get install containernetworking-plugins iptables nftables")
    {
        ["/usr/lib/cni", "/opt/cni/bin"].contains { folder in
            ["bridge", "loopback", "host-local"].allSatisfy { access("\(folder)/\($0)", X_OK) == 0 }
        } && finds(["iptables", "nft"])
    }

    /// Loop devices with ext4.
    package static let loop = Requirement("loop", remedy: "as root, modprobe loop; apt-get install e2fsprogs") {
        access("/dev/loop-control", W_OK) == 0 && finds(["mkfs.ext4"])
    }

    /// A registry to push to and pull from.
    package static let registry = Requirement("registry", remedy: "apt-get install docker-registry") {
        finds(["docker-registry"])
    }

    /// The static busybox that test images are made of.
    package static let busybox = Requirement("busybox", remedy: "apt-get install busybox-static") {
        access("/bin/busybox", X_OK) == 0
    }

    package static let dig = program("dig", from: "dnsutils")

    package static let strace = program("strace")

    package static let buildah = program("buildah")

    package static let podman = program("podman")

    /// The redis server of the example image.
    package static let redis = Requirement("redis", remedy: "apt-get install redis-server") { finds(["redis-server"]) }

    /// Python with grpcio.
    package static let grpcio = Requirement("grpcio", remedy: "apt-get install python3-grpcio python3-grpc-tools") {
        await succeeds("/usr/bin/python3", ["-c", "import grpc, grpc_tools"])
    }

    /// Python with a JSON Schema validator.
    package static let jsonschema = Requirement("jsonschema", remedy: "apt-get install python3-jsonschema") {
        await succeeds("/usr/bin/python3", ["-c", "import jsonschema"])
    }

    /// An independent implementation of cron schedules, and the time zone database.
    package static let croniter = Requirement("croniter", remedy: "apt-get install python3-croniter tzdata") {
        await succeeds("/usr/bin/python3", ["-c", "import croniter, zoneinfo; zoneinfo.ZoneInfo('Europe/Berlin')"])
    }

    /// The load generator of nghttp2.
    package static let h2load = program("h2load", from: "nghttp2-client")

    /// A terminal emulator.
    package static let tmux = program("tmux")

    /// Caddy, which is the proxy.
    package static let caddy = Requirement("caddy", remedy: "apt-get install caddy curl") { finds(["caddy", "curl"]) }

    /// Docker Compose 2 or later, as a reference for the compose loader.
    package static let compose = Requirement(
        "compose",
        remedy: "run scripts/test/test.py only SUITE, which downloads it"
    ) {
        getenv("STELLAR_NEWEST") != nil && finds(["docker-compose"])
    }

    /// OpenSSH, with its server.
    package static let sshd = Requirement("sshd", remedy: "apt-get install openssh-server openssh-client") {
        finds(["sshd", "ssh", "ssh-keygen"])
    }

    /// Pebble, the ACME test server from Let's Encrypt.
    package static let pebble = Requirement("pebble", remedy: "apt-get install pebble") {
        finds(["pebble", "pebble-challtestsrv"])
    }

    /// Chromium, and `certutil` to add a CA to its trust store.
    package static let chromium = Requirement("chromium", remedy: "apt-get install chromium libnss3-tools") {
        finds(["chromium", "certutil"])
    }

    /// Chromium's WebDriver server, and the accessibility checker axe-core.
    package static let webDriver = Requirement(
        "webdriver",
        remedy: "apt-get install chromium-driver, and run scripts/test/fetch-axe.sh"
    ) {
        finds(["chromedriver", "curl"]) && access(axePath, R_OK) == 0
    }

    package static let axePath = Checkout.path(".build/axe.js")

    /// Prometheus, with its tool that checks metrics and rules.
    package static let prometheus = Requirement("prometheus", remedy: "apt-get install prometheus") {
        finds(["prometheus", "promtool", "curl", "python3"])
    }

    /// The musl C library, which Alpine images use. Its resolver differs from glibc's.
    package static let musl = Requirement("musl", remedy: "apt-get install musl-tools") { finds(["musl-gcc"]) }

    /// The Knot DNS server and its clients.
    package static let knot = Requirement("knot", remedy: "apt-get install knot knot-dnsutils") {
        finds(["knotd", "knsupdate", "kdig"])
    }

    /// Serf, whose agent uses the gossip protocol.
    package static let serf = program("serf")

    /// Go and HashiCorp's memberlist, whose protocol our gossip implements.
    package static let memberlist = Requirement(
        "memberlist",
        remedy: "apt-get install golang-go golang-github-hashicorp-memberlist-dev"
    ) {
        finds(["go"]) && access("/usr/share/gocode/src/github.com/hashicorp/memberlist/memberlist.go", R_OK) == 0
    }

    private static func succeeds(_ program: String, _ arguments: [String]) async -> Bool {
        (try? await ChildProcess.run(program, arguments))?.status == 0
    }

    private static func finds(_ programs: [String]) -> Bool {
        let folders = (getenv("PATH").map { String(cString: $0) } ?? "/usr/bin:/bin") + ":/usr/sbin:/sbin"
        return programs.allSatisfy { ProgramSearch.path(of: $0, in: folders) != nil }
    }
}

/// The machine does not meet a requirement of `STELLAR_REQUIRE`.
package struct RequirementNotMet: Error, CustomStringConvertible {
    package let requirement: Requirement

    package var description: String {
        "this machine lacks \"\(requirement.name)\", which STELLAR_REQUIRE lists: \(requirement.remedy)"
    }
}

extension Trait where Self == ConditionTrait {
    /// Runs the test if the machine meets all requirements. Otherwise the test is skipped, or fails if `STELLAR_REQUIRE` lists
    /// the missing one.
    package static func requires(_ requirements: Requirement...) -> ConditionTrait {
        let usesRoot = requirements.contains { [.root, .netns, .containerd, .loop].contains($0) }
        let requirements = (usesRoot ? [.isolation] : []) + requirements
        let names = requirements.map(\.name).joined(separator: ", ")
        return .enabled("needs \(names)\(usesRoot ? "; \(Requirement.isolation.remedy)" : "")") {
            var met = true
            for requirement in requirements where await !requirement.isMet() {
                guard !requirement.isEnforced else { throw RequirementNotMet(requirement: requirement) }
                met = false
            }
            return met
        }
    }
}
