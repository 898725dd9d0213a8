import FoundationEssentials
import Glibc
import Logging
import NIOPosix
import StellarCore
import StellarNet
import StellarSystem

/// The settings of a node's nameserver.
struct NameserverSettings: Sendable, Codable {
    /// The node's subnet. The nameserver listens on its gateway.
    var subnet: IPv4Subnet
    /// More networks that may send queries.
    var clients: [IPv4Subnet]
    var domain: String
    /// As `host:port`; empty to use the host's resolvers.
    var upstreams: [String]

    func nameserver(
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
        let resolvers = HostResolvers(excluding: gateway)
        let servers = upstreams.compactMap { DNSUpstream($0) }.filter { $0.host != gateway.description }
        let sources = NameserverSources(zone: zone, log: log) {
            let host = resolvers.current()
            return servers.isEmpty ? host : HostResolution(servers: servers, domains: host.domains)
        }
        return Nameserver(configuration, sources, eventLoopGroup: eventLoopGroup, logger: logger)
    }
}

/// The files that the daemon and its nameserver process share, in `<StateDir>/nameserver`.
struct NameserverFiles: Sendable {
    var directory: String

    /// The log of ``ZoneChange``s.
    var zone: String { "\(directory)/zone" }
    /// Names the process that the daemon wants to run.
    var pid: String { "\(directory)/pid" }
    /// Written by the process: empty while it serves, and otherwise the reason why it does not.
    var status: String { "\(directory)/status" }
    var output: String { "\(directory)/output" }

    /// The process in ``pid``, which may have exited.
    var process: DetachedProcess? { ProcFile.read(pid).flatMap { DetachedProcess($0) } }
}

/// `stellar nameserver`: the process that answers containers' DNS queries, also while the daemon is down.
package struct NameserverProcess: Sendable {
    private static let period = Duration.seconds(1)
    /// It exits when the pid file has not named it for this many periods. Until then it finishes its forwarded queries.
    private static let maximumMisses = 3

    private let files: NameserverFiles
    private let settings: NameserverSettings

    /// - Parameter settings: JSON, from the daemon.
    package init(directory: String, settings: String) throws {
        files = NameserverFiles(directory: directory)
        self.settings = try NameserverSettings(json: settings)
    }

    /// Serves until the daemon has started another nameserver, or the directory is removed.
    package func run() async throws {
        signal(SIGPIPE, SIG_IGN)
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
        async let _ = nameserver.run()
        var reported: String?
        var misses = 0
        while misses < Self.maximumMisses {
            let status = nameserver.problem ?? ""
            if status != reported, (try? Disk.replace(files.status, with: status)) != nil { reported = status }
            try await Task.sleep(for: Self.period)
            // Keeps the work small that the next query has to wait for.
            log.catchUp()
            misses = files.process?.pid == getpid() ? 0 : misses + 1
        }
    }
}

extension NameserverSettings {
    init(json: String) throws {
        self = try JSONDecoder().decode(Self.self, from: Data(json.utf8))
    }

    /// The same text for equal settings.
    func json() throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(self), as: UTF8.self)
    }
}
