import Glibc
import StellarNet
import StellarState
import StellarSystem

/// The two processes of the proxy: Caddy, and the nameserver that it asks for replicas. They go on while the daemon does not run,
/// and the next one finds them again by their files.
struct ProxyParts: Sendable {
    /// `<StateDir>/proxy`.
    var stateDirectory: String
    /// `<DataDir>/proxy`.
    var dataDirectory: String
    /// The path of `stellar`, which is also the nameserver.
    var ownProgram: String

    static let searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    /// A process of the proxy.
    enum Part: String, Sendable, CaseIterable {
        /// The nameserver from before an upgrade, until Caddy asks the new one.
        case formerNames = "former-names"
        case names, caddy
    }

    var user: CaddyUser { CaddyUser(dataDirectory: dataDirectory, stateDirectory: stateDirectory) }

    func prepare() throws {
        try user.prepare()
        try Disk.makeDirectory(table.directory)
    }

    var adminSocket: String { "\(stateDirectory)/admin/admin.sock" }
    var logDirectory: String { "\(dataDirectory)/logs" }
    var table: ProxyTable { ProxyTable(directory: "\(stateDirectory)/hosts") }
    var storage: CaddyStorage { CaddyStorage(directory: "\(dataDirectory)/storage") }

    /// The path of the `caddy` binary, if it is installed.
    func caddyPath() -> String? {
        ProgramSearch.path(of: "caddy", in: getenv("PATH").map { String(cString: $0) } ?? Self.searchPath)
    }

    /// The version of the Caddy that was started last. It differs from the installed one after a package upgrade.
    var startedVersion: CaddyVersion? { ProcFile.read(versionFile).flatMap { CaddyVersion($0) } }

    private var versionFile: String { "\(stateDirectory)/caddy.version" }
    private func file(of part: Part) -> String { "\(stateDirectory)/\(part.rawValue).pid" }
    var configurationFile: String { "\(stateDirectory)/caddy.json" }
    private var portsFile: String { "\(stateDirectory)/ports" }

    /// The process of a part, if it runs.
    func running(_ part: Part) -> DetachedProcess? {
        guard let process = DetachedProcess(ProcFile.read(file(of: part)) ?? ""), process.isRunning else { return nil }
        return process
    }

    /// Makes the nameserver the former one, if it is another program than ours or has other ports. After an upgrade it may not
    /// understand the new configuration.
    func retireOutdatedNames() {
        // A process that starts or ends has no command line.
        guard let process = running(.names), let command = ProcFile.commandLine(of: process.pid), !command.isEmpty,
            let arguments = try? namesArguments(),
            command != [ownProgram] + arguments || Disk.runsOlderProgram(process.pid)
        else { return }
        running(.formerNames)?.signal(SIGTERM)
        rename(file(of: .names), file(of: .formerNames))
    }

    private func namesArguments() throws -> [String] {
        let ports = try ports()
        return [
            "proxy-names", "--directory", table.directory, "--storage", storage.directory, "--port", "\(ports.names)",
            "--pages", "\(ports.pages)",
        ]
    }

    /// Starts the nameserver, and waits until it has its port, has ended, or is late.
    ///
    /// - Throws: `DetachedProcess.Failure`, ``DiskError``.
    func startNames(clock: HostClock) async throws {
        try start(.names, program: ownProgram, try namesArguments())
        let end = clock.now + Self.namesLimit
        while !output(of: .names).contains(ProxyNamesProcess.ready.utf8), running(.names) != nil,
            clock.now < end
        {
            try await clock.sleep(for: Self.namesInterval)
        }
        // Some versions do not share their port.
        guard running(.names) == nil, let former = running(.formerNames) else { return }
        former.signal(SIGTERM)
        while former.isRunning, clock.now < end { try await clock.sleep(for: Self.namesInterval) }
        try start(.names, program: ownProgram, try namesArguments())
    }

    /// It needs some milliseconds on an idle host.
    private static let namesLimit = Duration.seconds(5)
    private static let namesInterval = Duration.milliseconds(5)

    /// Starts Caddy as its own user.
    ///
    /// - Throws: `DetachedProcess.Failure`, ``DiskError``.
    func startCaddy(_ caddy: CaddyProgram, configuration: CaddyConfiguration) throws {
        try Disk.replace(configurationFile, with: configuration.text, mode: 0o600)
        try Disk.replace(versionFile, with: "\(caddy.version)\n")
        var environment = user.environment
        // Caddy has a small heap and allocates a lot for each request. With Go's default of 100 it collects garbage all the time.
        environment["GOGC"] = getenv("GOGC").map { String(cString: $0) } ?? "200"
        let arguments = user.shellArguments(running: [caddy.path, "run", "--config", "-"])
        try start(.caddy, program: "/bin/sh", arguments, environment: environment, input: configurationFile)
    }

    private func start(
        _ part: Part,
        program: String,
        _ arguments: [String],
        environment: [String: String] = [:],
        input: String = "/dev/null"
    ) throws {
        let log = outputFile(of: part)
        unlink(log)
        let process = try DetachedProcess.start(program, arguments, environment: environment, input: input, log: log)
        try Disk.replace(file(of: part), with: process.description)
    }

    /// Ends all, and removes what they used but the certificates. Caddy ends the requests under way first.
    func stop() {
        for part in Part.allCases.reversed() {
            running(part)?.signal(SIGTERM)
            unlink(file(of: part))
        }
        for folder in ["hosts", "tls"] { try? Disk.removeDirectory("\(stateDirectory)/\(folder)") }
        for file in [configurationFile, versionFile, portsFile, adminSocket] { unlink(file) }
    }

    private func outputFile(of part: Part) -> String { "\(dataDirectory)/\(part.rawValue).out" }

    /// The end of a process's standard output and error since its last start.
    func output(of part: Part) -> [UInt8] { (try? Disk.tail(outputFile(of: part), bytes: 64 << 10)) ?? [] }

    /// The ports that the parts use among themselves: those of before, so that a part finds the other after one was restarted.
    func ports() throws -> CaddyConfiguration.Ports {
        let known = (ProcFile.read(portsFile) ?? "").split(whereSeparator: \.isWhitespace).compactMap { UInt16($0) }
        // Earlier versions took any port.
        if known.count == 2, known.allSatisfy(Self.privilegedPorts.contains) {
            return .init(names: known[0], pages: known[1])
        }
        guard let names = Self.freePort(SOCK_DGRAM, hosts: [1]),
            let pages = Self.freePort(SOCK_STREAM, hosts: [1, 2, 3, 5])
        else {
            throw DiskError(.unavailable, "no port of \(Self.privilegedPorts) is free on 127.0.0.1")
        }
        try Disk.replace(portsFile, with: "\(names) \(pages)\n")
        return .init(names: names, pages: pages)
    }

    /// Only root can open these. Another user could take the port of a part that restarts, and lead Caddy's requests anywhere.
    private static let privilegedPorts = PortTable.reserved

    /// A port that is free on all these addresses 127.0.0.N.
    private static func freePort(_ type: __socket_type, hosts: [UInt8]) -> UInt16? {
        for var port in privilegedPorts.shuffled() {
            var sockets: [Int32] = []
            defer { for socket in sockets where socket >= 0 { close(socket) } }
            for host in hosts { sockets.append(LoopbackSocket.open(type, host: host, port: &port)) }
            if sockets.allSatisfy({ $0 >= 0 }) { return port }
        }
        return nil
    }
}
