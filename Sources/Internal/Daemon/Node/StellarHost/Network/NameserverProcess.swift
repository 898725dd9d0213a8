import Glibc
package import Logging
package import NIOPosix
package import StellarCore
package import StellarNet
import StellarPlanning
import StellarSystem

/// The settings of a node's nameserver.
package struct NameserverSettings: StoredValue {
    /// The node's subnet. The nameserver listens on its gateway.
    package var subnet: IPv4Subnet
    /// Additional networks that may send queries.
    package var clients: [IPv4Subnet]
    package var domain: String
    /// The upstream servers as `host:port`; empty to use the host's resolvers.
    package var upstreams: [String]
    /// The server for the proxy's queries; nil if no port could be chosen for it.
    package var proxy: ProxyNamesServer?

    package init(
        subnet: IPv4Subnet,
        clients: [IPv4Subnet],
        domain: String,
        upstreams: [String],
        proxy: ProxyNamesServer?
    ) {
        self.proxy = proxy
        self.subnet = subnet
        self.clients = clients
        self.domain = domain
        self.upstreams = upstreams
    }

    package func nameserver(
        zone: LiveZone,
        log: ZoneLogReader? = nil,
        eventLoopGroup: MultiThreadedEventLoopGroup = .singleton,
        logger: Logger
    ) -> Nameserver {
        let gateway = subnet.gateway ?? subnet.network
        var configuration = NameserverConfiguration(
            address: gateway,
            clients: NameserverConfiguration.clients(of: subnet) + clients,
            domain: domain
        )
        configuration.takesOver = true
        let servers = upstreams.compactMap { DNSUpstream($0) }.filter { $0.host != gateway.description }
        configuration.upstreams = servers.isEmpty ? .host : .servers(servers)
        let sources = NameserverSources(configuration, zone: zone, log: log)
        return Nameserver(configuration, sources, eventLoopGroup: eventLoopGroup, logger: logger)
    }
}

/// The files that the daemon and its nameserver process share, in `<StateDir>/nameserver`.
struct NameserverFiles: Sendable {
    var directory: String

    /// The log of ``ZoneChange``s.
    var zone: String { "\(directory)/zone" }
    /// The pid file, which identifies the current nameserver process.
    var pid: String { "\(directory)/pid" }
    /// The status file. The process leaves it empty while serving, and otherwise writes the error to it. It
    /// touches the file every second.
    var status: String { "\(directory)/status" }
    var output: String { "\(directory)/output" }

    /// The process in ``pid``, which may have exited.
    var process: DetachedProcess? { ProcFile.read(pid).flatMap { DetachedProcess($0) } }
}

/// `stellar nameserver`: the process that answers the DNS queries of containers and the proxy, even while the daemon is down.
package struct NameserverProcess: Sendable {
    private static let periodSeconds: UInt32 = 1
    /// The process exits after the pid file has named another process, or none, for this many periods. The delay lets
    /// forwarded queries finish.
    private static let maximumMisses = 3

    private let files: NameserverFiles
    private let settings: NameserverSettings

    /// - Parameter settings: JSON, from the daemon.
    package init(directory: String, settings: String) throws {
        files = NameserverFiles(directory: directory)
        self.settings = try NameserverSettings(decoding: Array(settings.utf8))
    }

    /// Serves until the daemon has started another nameserver, or the directory is removed.
    package func run() async throws {
        signal(SIGPIPE, SIG_IGN)
        // Each forwarded query has its own socket, and a shell's usual soft limit is below the number that may wait.
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        if getrlimit(resource, &limit) == 0 {
            limit.rlim_cur = limit.rlim_max
            setrlimit(resource, &limit)
        }
        let zone = LiveZone()
        let log = ZoneLogReader(path: files.zone, zone: zone)
        log.catchUp()
        let nameserver = settings.nameserver(
            zone: zone,
            log: log,
            eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
            logger: Logger(label: "nameserver") { _ in SwiftLogNoOpLogHandler() }
        )
        _ = try? await nameserver.start()
        async let _ = nameserver.runRetrying()
        // A sleeping thread wakes alone. Each `Task.sleep` would wake Dispatch's timer thread and a worker.
        let thread: NIOThreadPool = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        try await thread.runIfActive { maintain(nameserver, log: log) }
        try await thread.shutdownGracefully()
    }

    /// Reports the status and returns unused memory, until this process has been replaced.
    private func maintain(_ nameserver: Nameserver, log: ZoneLogReader) {
        var trimmer: MemoryTrimmer = MemoryTrimmer()
        var lastTrim: ContinuousClock.Instant = .now
        var reported: String?
        var misses = 0
        var pendingProxy = settings.proxy
        while misses < Self.maximumMisses {
            var status = nameserver.problem ?? ""
            do throws(StellarError) {
                try pendingProxy?.start()
                pendingProxy = nil
            } catch {
                if status.isEmpty { status = error.message }
            }
            if status != reported, (try? Disk.replace(files.status, with: status)) != nil { reported = status }
            // This shows the daemon that the process does not hang.
            utimes(files.status, nil)
            sleep(Self.periodSeconds)
            // Apply zone changes now, so that the next query has little to catch up on.
            log.catchUp()
            misses = files.process?.pid == getpid() ? 0 : misses + 1
            if lastTrim.duration(to: .now) >= MemoryTrimmer.period {
                ProcessMemory.trim(with: &trimmer)
                lastTrim = .now
            }
        }
    }
}
