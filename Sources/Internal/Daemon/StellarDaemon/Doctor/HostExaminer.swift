import Glibc
import Logging
import StellarAPI
import StellarBackup
import StellarCore
import StellarNet
import StellarProxy
import StellarRPC
import StellarRuntime
import StellarState
import StellarSystem

/// Collects facts about the host, and tests the kernel features that the daemon needs. The tests run in temporary
/// namespaces, so they leave nothing behind.
struct HostExaminer: Sendable {
    private static let proxy = "caddy (for the proxy)"
    private static let rsync = "rsync (to copy and move volumes)"
    private static let restic = "restic (for backups)"
    private static let ssh = "ssh (for backups over SFTP)"
    private static let zstd = "zstd (to restore zstd archives)"
    private static let attemptLimit = Duration.seconds(10)
    /// The timeout for the daemon's health report.
    private static let callLimit = Duration.seconds(5)

    var configuration: DaemonConfiguration

    func examine() async -> Examination {
        guard geteuid() == 0 else { return Examination(isRoot: false) }
        async let attempts = attempts()
        async let containerd = containerd()
        let daemon = await daemon()
        var seen = daemon == .notRunning ? await examineHost() : await examineRunningNode()
        if daemon == .notRunning {
            seen.heldPorts = heldPorts()
            seen.dataProblem = StoreArea.formatProblem(configuration)
        }
        seen.daemon = daemon
        seen.isClockSynchronized = await isClockSynchronized()
        seen.space = space()
        (seen.attempts, seen.containerd) = (await attempts, await containerd)
        return seen
    }

    /// Collects the facts for ``Examination/hostFindings``, except the clock.
    func examineRunningNode() async -> Examination {
        guard geteuid() == 0 else { return Examination(isRoot: false) }
        var seen = await examineHost()
        seen.hasAppArmorProfile = AppArmorProfile.isSupported ? AppArmorProfile.isLoaded : nil
        seen.containerDNS = await ContainerDNSCheck.run(stateDirectory: configuration.stateDirectory)
        seen.isProxyRunning = seen.firewalld != nil && PortHolder.ofTCP(port: configuration.proxyHTTPPort) != nil
        return seen
    }

    private func examineHost() async -> Examination {
        var seen = Examination()
        seen.programs = programs()
        seen.controllers = ProcFile.read("/sys/fs/cgroup/cgroup.controllers").map {
            Set($0.split(whereSeparator: \.isWhitespace).map(String.init))
        }
        seen.runcVersion = await runcVersion()
        if (try? HostProgram.path(of: "bwrap")) != nil { seen.sandboxFailure = await Sandbox.failure() }
        seen.link = link()
        seen.bridge = configuration.bridge
        seen.nodePorts = nodePorts()
        seen.proxyPorts = ["\(configuration.proxyHTTPPort)/tcp", "\(configuration.proxyHTTPSPort)/tcp and udp"]
        seen.hasBothFirewalls = hasLegacyRules()
        seen.firewalld = await firewalld()
        return seen
    }

    // MARK: The kernel

    private func attempts() async -> [Examination.Attempt] {
        let link = ["-n", "ip", "link", "add", "try0", "type"]
        let kernel = "boot a kernel that supports it, such as Debian's linux-image-amd64 or linux-image-arm64"
        let commands = [
            // Two lower directories and no upper one, so nothing is written.
            ("overlayfs", ["-m", "mount", "-t", "overlay", "overlay", "-o", "lowerdir=/etc:/usr", "/tmp"], kernel),
            ("bridges", link + ["bridge"], kernel),
            ("veth interfaces", link + ["veth"], kernel),
            (
                "NAT",
                ["-n", "iptables", "-t", "nat", "-A", "POSTROUTING", "-j", "MASQUERADE"],
                "apt-get install iptables; if it is already installed, \(kernel)"
            ),
            (
                "bridge filtering",
                ["-n", "nft", "add table bridge t; add chain bridge t c { type filter hook prerouting priority 0; }"],
                "apt-get install nftables; if it is already installed, \(kernel)"
            ),
        ]
        var attempts: [Examination.Attempt] = []
        for (what, arguments, remedy) in commands {
            attempts.append(.init(what: what, error: await error(of: arguments), remedy: remedy))
        }
        if configuration.overlay == .wireguard { attempts.append(await wireGuardAttempt()) }
        return attempts
    }

    func wireGuardAttempt() async -> Examination.Attempt {
        let script: String = """
            command -v wg || { echo 'wg is not installed' >&2; exit 1; }
            ip link add try0 type wireguard 2> /dev/null || command -v wireguard-go ||
                { echo 'the kernel has no WireGuard module and wireguard-go is not installed' >&2; exit 1; }
            """
        return Examination.Attempt(
            what: "WireGuard",
            error: await error(of: ["-n", "sh", "-c", script]),
            remedy: "apt-get install wireguard-tools, and also wireguard-go if the kernel has no WireGuard module"
        )
    }

    /// Runs a command with unshare(1). Returns nil on success, or else the first line of its error output.
    private func error(of arguments: [String]) async -> String? {
        switch await outcome("unshare", arguments) {
        case .ended(.exited(0), _, _): return nil
        case .ended(_, _, let errors):
            let lines = String(decoding: errors, as: UTF8.self).split(whereSeparator: \.isNewline)
            return lines.first.map(String.init) ?? "the check failed without an error message"
        case .failed(let reason): return "unshare \(reason)"
        case .timedOut: return "the check timed out"
        }
    }

    /// Asks systemd (timedatectl(1)). Returns nil if that fails.
    func isClockSynchronized() async -> Bool? {
        guard case .ended(.exited(0), let output, _) = await outcome("timedatectl", ["show", "-p", "NTPSynchronized"])
        else { return nil }
        return String(decoding: output, as: UTF8.self).hasPrefix("NTPSynchronized=yes")
    }

    /// The first line of the output is `runc version 1.1.5+ds1`.
    private func runcVersion() async -> String? {
        guard case .ended(.exited(0), let output, _) = await outcome("runc", ["--version"]) else { return nil }
        let words = String(decoding: output, as: UTF8.self).split(whereSeparator: \.isWhitespace)
        return words.starts(with: ["runc", "version"]) ? words.dropFirst(2).first.map(String.init) : nil
    }

    private func outcome(_ program: String, _ arguments: [String]) async -> ProgramRun.Outcome {
        let run = ProgramRun(
            path: ProgramSearch.path(of: program) ?? "/usr/bin/\(program)",
            arguments: arguments,
            outputLimit: 4 << 20,
            timeLimit: Self.attemptLimit
        )
        do { return try await run.outcome() } catch { return .failed("was stopped") }
    }

    // MARK: Programs

    private func programs() -> [Examination.Program] {
        let host = ProgramSearch.system
        let plugins = (configuration.cniBinPaths.isEmpty ? CNIPluginPaths.standard : configuration.cniBinPaths)
            .joined(separator: ":")
        let debian = "apt-get install containernetworking-plugins"
        return [
            ("runc", host, "apt-get install runc"), ("iptables", host, "apt-get install iptables"),
            ("bridge (CNI plugin)", plugins, debian), ("loopback (CNI plugin)", plugins, debian),
            (Self.proxy, host, "apt-get install caddy; systemctl disable --now caddy"),
            ("bwrap (to read and delete volumes safely)", "/usr/bin:/bin", "apt-get install bubblewrap"),
            (Self.rsync, "/usr/bin:/bin", "apt-get install rsync"),
            (Self.restic, BackupContext.resticSearchPath, "apt-get install restic"),
            (Self.ssh, "/usr/bin:/bin", "apt-get install openssh-client"),
            (Self.zstd, "/usr/bin:/bin", "apt-get install zstd"),
        ].map { name, folders, remedy in
            let path =
                name == Self.proxy
                ? configuration.caddyProcess.caddyPath()
                : ProgramSearch.path(of: String(name.prefix { $0 != " " }), in: folders)
            let isOptional = [Self.proxy, Self.rsync, Self.restic, Self.ssh, Self.zstd].contains(name)
            return .init(name: name, remedy: remedy, isThere: path != nil, isOptional: isOptional)
        }
    }

    private func containerd() async -> Examination.Containerd {
        let runtime = ContainerRuntime(
            address: configuration.containerdAddress,
            namespace: configuration.namespace,
            logger: Logger(label: "doctor") { _ in SwiftLogNoOpLogHandler() }
        )
        let found: Examination.Containerd
        do {
            found = .version(try await runtime.version().version)
        } catch {
            found = .failed(StellarError(of: error).message)
        }
        await runtime.close()
        return found
    }

    // MARK: Disks and network

    private func space() -> [Examination.FreeSpace] {
        [configuration.dataDirectory, "/var/lib/containerd"].compactMap { path in
            // A directory that does not exist yet will be on its parent's disk.
            var place = path
            while true {
                if let space = DiskSpace(at: place) { return .init(path: path, bytes: space.freeBytes) }
                guard let slash = place.lastIndex(of: "/"), place != "/" else { return nil }
                place = slash == place.startIndex ? "/" : String(place[..<slash])
            }
        }
    }

    private func link() -> Examination.Link? {
        let address = HostPort(configuration.advertiseAddress)?.host
        let candidate = AddressDetection.candidates().first { $0.address.description == address }
        guard let interface = candidate?.interface,
            let text = ProcFile.read("/sys/class/net/\(interface)/mtu"), let bytes = Int(text.filter(\.isNumber))
        else { return nil }
        return .init(interface: interface, packetBytes: bytes)
    }

    /// Whether legacy tables were ever used (`ip_tables_names`) although `iptables` uses the nftables backend.
    private func hasLegacyRules() -> Bool {
        guard let tables = ProcFile.read("/proc/net/ip_tables_names"), !tables.isEmpty else { return false }
        let program = ProgramSearch.path(of: "iptables") ?? ""
        guard let path = realpath(program, nil) else { return false }
        defer { free(path) }
        return String(cString: path).hasSuffix("nft-multi")
    }

    private func firewalld() async -> Firewalld? {
        guard case .ended(.exited(0), let table, _) = await outcome("nft", ["list", "table", "inet", "firewalld"])
        else { return nil }
        let isTunneled = configuration.overlay == .wireguard
        let api = HostPort(configuration.grpcAddress)?.port
        let gossip = isTunneled ? nil : HostPort(configuration.clusterAddress)?.port
        let tcp = [configuration.proxyHTTPPort, configuration.proxyHTTPSPort, api, gossip]
        let udp = [configuration.proxyHTTPSPort, isTunneled ? Int(configuration.wireguardPort) : gossip]
        return Firewalld(
            table: String(decoding: table, as: UTF8.self),
            interfaces: configuration.interfaces,
            ports: tcp.compactMap(\.self).map { ($0, "tcp") } + udp.compactMap(\.self).map { ($0, "udp") }
        )
    }

    private func nodePorts() -> [String] {
        let api = HostPort(configuration.grpcAddress).map { "\($0.port)/tcp (API)" }
        let gossip = HostPort(configuration.clusterAddress).map { "\($0.port)/tcp and udp (gossip)" }
        let tunnel = "\(configuration.wireguardPort)/udp (WireGuard)"
        // With WireGuard, gossip runs inside the tunnels.
        return [api, configuration.overlay == .wireguard ? tunnel : gossip].compactMap(\.self)
    }

    private func heldPorts() -> [Examination.HeldPort] {
        var held: [Examination.HeldPort] = []
        if let port = HostPort(configuration.clusterAddress)?.port, let holder = PortHolder.ofGossip(port: port) {
            held.append(.init(port: port, use: "gossip", holder: "\(holder)", flag: "--bind-port"))
        }
        let others = [
            (HostPort(configuration.grpcAddress)?.port, "the API", "--agent-port"),
            (configuration.proxyHTTPPort, "the proxy", "--proxy-http-port"),
            (configuration.proxyHTTPSPort, "the proxy", "--proxy-https-port"),
        ]
        for (port, use, flag) in others {
            guard let port, let holder = PortHolder.ofTCP(port: port) else { continue }
            held.append(.init(port: port, use: use, holder: "\(holder)", flag: flag))
        }
        return held
    }

    // MARK: The daemon

    func daemon() async -> Examination.DaemonAnswer {
        let client = APIClient(
            RPCClient(address: .unix(path: configuration.socketPath)),
            options: RPCCallOptions(timeout: Self.callLimit)
        )
        let found: Examination.DaemonAnswer
        do {
            let health = try await client.health.health()
            found = .running(problems: health.problems, warnings: health.warnings, peers: health.peers.count)
        } catch {
            let cause = StellarError(of: error)
            // `unavailable` means that nothing is listening on the socket.
            found = cause.code == .unavailable ? .notRunning : .silent(cause.message)
        }
        await client.rpc.close()
        return found
    }
}

extension DaemonConfiguration {
    /// The network interfaces that the daemon creates.
    var interfaces: [String] { [self.bridge] + (self.overlay == .wireguard ? ["wg-\(self.bridge)"] : []) }
}
