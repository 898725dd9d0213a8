import Glibc
import StellarCore
package import StellarNet
import StellarPlanning
import StellarState
package import StellarSystem

/// Manages Caddy's process and files. Caddy keeps running while the daemon is down, and the next daemon finds it through its
/// pid file.
package struct CaddyProcess: Sendable {
    /// `<StateDir>/proxy`.
    package var stateDirectory: String
    /// `<DataDir>/proxy`.
    package var dataDirectory: String

    package init(stateDirectory: String, dataDirectory: String) {
        self.stateDirectory = stateDirectory
        self.dataDirectory = dataDirectory
    }

    static let searchPath = ProgramSearch.system

    package var user: CaddyUser { CaddyUser(dataDirectory: dataDirectory, stateDirectory: stateDirectory) }

    package func prepare() throws {
        try user.prepare()
        try Disk.makeDirectory(table.directory)
    }

    var admin: CaddyAdmin { CaddyAdmin(path: adminSocket) }
    var adminSocket: String { "\(stateDirectory)/admin/admin.sock" }
    /// The socket on which the daemon serves the published dashboard to Caddy.
    package var gatewaySocket: String { "\(stateDirectory)/gateway.sock" }
    var socketStore: SocketStore { SocketStore(path: "\(stateDirectory)/store.sock") }
    package var logDirectory: String { "\(dataDirectory)/logs" }
    package var table: ProxyTable { ProxyTable(directory: "\(stateDirectory)/hosts") }
    package var storage: CaddyStorage { CaddyStorage(directory: "\(dataDirectory)/storage") }

    /// The path of the Caddy that came with Stellar's release, or else of the distribution's; nil if there is neither.
    package func caddyPath() -> String? {
        let directories = getenv("PATH").map { String(cString: $0) } ?? Self.searchPath
        return ProgramSearch.path(of: "stellar-caddy", in: directories)
            ?? ProgramSearch.path(of: "caddy", in: directories)
    }

    /// Whether the running Caddy was started from this file, with its present content.
    func wasStarted(from caddy: CaddyBinary) -> Bool {
        let fields = (versionLines.last ?? "").split(separator: " ", maxSplits: 1)
        return fields.count == 2 && fields[1] == Self.stamp(of: caddy)
    }

    /// The version of the Caddy that was started last. It differs from the installed one after a package upgrade.
    var startedVersion: CaddyVersion? { versionLines.last.flatMap { CaddyVersion($0) } }

    /// Whether the Caddy that was started last has inherited the sockets that a configuration refers to.
    func hasSockets(of configuration: CaddyConfiguration) -> Bool {
        versionLines.dropLast().elementsEqual(configuration.inheritedSockets.map(\.socket.name))
    }

    /// Caddy's inherited sockets, and then its version and stamp.
    private var versionLines: [String] { (ProcFile.read(versionFile) ?? "").split(separator: "\n").map(String.init) }

    private var versionFile: String { "\(stateDirectory)/caddy.version" }
    private var pidFile: String { "\(stateDirectory)/caddy.pid" }
    private var outputFile: String { "\(dataDirectory)/caddy.out" }
    var configurationFile: String { "\(stateDirectory)/caddy.json" }
    private var portFile: String { "\(stateDirectory)/port" }

    /// Caddy's process; nil if it is not running.
    package var running: DetachedProcess? {
        guard let process = DetachedProcess(ProcFile.read(pidFile) ?? ""), process.isRunning else { return nil }
        return process
    }

    /// The server that Caddy asks for replicas. The node's nameserver process runs it.
    package func namesServer() throws -> ProxyNamesServer {
        ProxyNamesServer(
            table: table,
            storage: storage.directory,
            socketPath: "\(stateDirectory)/names.sock",
            passwordSocketPath: "\(stateDirectory)/passwords.sock",
            user: CaddyUser.id,
            socketStore: socketStore,
            pagesPort: try pagesPort()
        )
    }

    /// Changes with the binary and with the outbound proxy, both of which need a new process.
    private static func stamp(of caddy: CaddyBinary) -> String {
        let variables = OutboundProxy.environment.map { "\($0)=\($1)" }.sorted()
        return caddy.stamp + (variables.isEmpty ? "" : "-" + fingerprint(of: variables.joined(separator: " ")))
    }

    /// Starts Caddy as its own user.
    ///
    /// - Throws: `DetachedProcess.Failure`, `StellarError`.
    func start(_ caddy: CaddyBinary, configuration: CaddyConfiguration, sockets: [ProxySocket: Int32]) throws {
        try Disk.replace(configurationFile, with: configuration.text, mode: 0o600)
        let inherited = configuration.inheritedSockets
        let names = inherited.map { "\($0.socket.name)\n" }.joined()
        try Disk.replace(versionFile, with: "\(names)\(caddy.version) \(Self.stamp(of: caddy))\n")
        var environment = user.environment.merging(OutboundProxy.environment) { own, _ in own }
        // The outbound proxy is for certificate authorities. Caddy would also send visitors' requests to replicas through it.
        environment["HTTP_PROXY"] = nil
        environment["NO_PROXY", default: ""] += ",\(ProxyNames.targetDomain),\(ProxyNames.targetDomain)."
        // Caddy has a small heap and allocates a lot for each request. With Go's default of 100 it collects garbage all the time.
        environment["GOGC"] = getenv("GOGC").map { String(cString: $0) } ?? "200"
        // Garbage alone must not make the node limit its clients.
        environment["GOMEMLIMIT"] = ProxyLoad(pid: nil).map { "\($0.maximumMemory)" }
        let arguments = user.shellArguments(running: [caddy.path, "run", "--config", "-"])
        unlink(outputFile)
        let process = try DetachedProcess.start(
            "/bin/sh",
            arguments,
            environment: environment,
            input: configurationFile,
            descriptors: inherited.reduce(into: [:]) { $0[$1.number] = sockets[$1.socket] },
            log: outputFile
        )
        try Disk.replace(pidFile, with: process.description)
    }

    /// Stops Caddy and removes its files, except for certificates. Caddy finishes its in-flight requests first.
    package func stop() {
        running?.signal(SIGTERM)
        for folder in ["hosts", "tls"] { try? Disk.removeDirectory("\(stateDirectory)/\(folder)") }
        for file in [pidFile, configurationFile, versionFile, adminSocket] { unlink(file) }
    }

    /// The end of Caddy's standard output and error since its last start.
    package var output: [UInt8] { (try? Disk.tail(outputFile, bytes: 64 << 10)) ?? [] }

    /// Returns the port of Caddy's internal servers. It is kept until the next reboot, so that Caddy and the nameserver agree
    /// on it after one of them restarts.
    package func pagesPort() throws -> UInt16 {
        if let known = ProcFile.read(portFile).flatMap({ UInt16($0) }) { return known }
        guard let port = Self.freePort(hosts: ProxyLoopback.allCases.map(\.rawValue)) else {
            throw StellarError(.unavailable, "no free port in \(Self.privilegedPorts) on 127.0.0.1")
        }
        try Disk.makeDirectory(stateDirectory)
        try Disk.replace(portFile, with: "\(port)")
        return port
    }

    /// Only root can bind these ports. Otherwise, another user could take a port during a restart and redirect Caddy's
    /// requests.
    private static let privilegedPorts = PortTable.reserved

    /// Returns a port that is free on 127.0.0.N for every N in `hosts`.
    private static func freePort(hosts: [UInt8]) -> UInt16? {
        for var port in privilegedPorts.shuffled() {
            var sockets: [Int32] = []
            defer { for socket in sockets where socket >= 0 { close(socket) } }
            for host in hosts { sockets.append(LoopbackSocket.open(SOCK_STREAM, host: host, port: &port)) }
            if sockets.allSatisfy({ $0 >= 0 }) { return port }
        }
        return nil
    }
}
