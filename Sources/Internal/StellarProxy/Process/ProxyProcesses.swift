import Glibc
import StellarCore
package import StellarNet
import StellarState
package import StellarSystem

/// Manages the proxy's two processes: Caddy, and the nameserver that Caddy queries for replicas. Both keep running
/// while the daemon is down, and the next daemon finds them through their pid files.
package struct ProxyProcesses: Sendable {
    /// `<StateDir>/proxy`.
    package var stateDirectory: String
    /// `<DataDir>/proxy`.
    package var dataDirectory: String
    /// The path of the `stellar` binary, which also runs the nameserver.
    package var ownProgram: String

    package init(stateDirectory: String, dataDirectory: String, ownProgram: String) {
        self.stateDirectory = stateDirectory
        self.dataDirectory = dataDirectory
        self.ownProgram = ownProgram
    }

    static let searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    /// A process of the proxy.
    package enum Part: String, Sendable, CaseIterable {
        /// The nameserver from before an upgrade. It runs until Caddy uses the new one.
        case formerNames = "former-names"
        case names, caddy
    }

    package var user: CaddyUser { CaddyUser(dataDirectory: dataDirectory, stateDirectory: stateDirectory) }

    package func prepare() throws {
        try user.prepare()
        try Disk.makeDirectory(table.directory)
    }

    var admin: CaddyAdmin { CaddyAdmin(path: adminSocket) }
    var adminSocket: String { "\(stateDirectory)/admin/admin.sock" }
    package var logDirectory: String { "\(dataDirectory)/logs" }
    package var table: ProxyTable { ProxyTable(directory: "\(stateDirectory)/hosts") }
    package var storage: CaddyStorage { CaddyStorage(directory: "\(dataDirectory)/storage") }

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

    /// Returns the process for a part, or nil if it is not running.
    package func running(_ part: Part) -> DetachedProcess? {
        guard let process = DetachedProcess(ProcFile.read(file(of: part)) ?? ""), process.isRunning else { return nil }
        return process
    }

    /// Marks the nameserver for replacement if it runs a different binary or uses different ports. After an upgrade, it
    /// may not understand the new configuration.
    func retireOutdatedNames() {
        // A process that is starting or exiting has an empty command line.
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

    /// Starts the nameserver, and waits until it has bound its port, exited or timed out.
    ///
    /// - Throws: `DetachedProcess.Failure`, `StellarError`.
    func startNames(clock: HostClock) async throws {
        running(.formerNames)?.signal(PortHandover.signal)
        try start(.names, program: ownProgram, try namesArguments())
        let end = clock.now + Self.namesLimit
        while !output(of: .names).contains(ProxyNamesProcess.ready.utf8), running(.names) != nil,
            clock.now < end
        {
            try await clock.sleep(for: Self.namesInterval)
        }
        // The old nameserver may not have shared its port in time.
        guard running(.names) == nil, let former = running(.formerNames) else { return }
        former.signal(SIGTERM)
        while former.isRunning, clock.now < end { try await clock.sleep(for: Self.namesInterval) }
        try start(.names, program: ownProgram, try namesArguments())
    }

    /// The nameserver's startup timeout. It takes a few milliseconds on an idle host.
    private static let namesLimit = Duration.seconds(5)
    private static let namesInterval = Duration.milliseconds(5)

    /// Starts Caddy as its own user.
    ///
    /// - Throws: `DetachedProcess.Failure`, `StellarError`.
    func startCaddy(_ caddy: CaddyBinary, configuration: CaddyConfiguration) throws {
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

    /// Stops all processes and removes their files, except for certificates. Caddy finishes its in-flight requests
    /// first.
    package func stop() {
        for part in Part.allCases.reversed() {
            running(part)?.signal(SIGTERM)
            unlink(file(of: part))
        }
        for folder in ["hosts", "tls"] { try? Disk.removeDirectory("\(stateDirectory)/\(folder)") }
        for file in [configurationFile, versionFile, portsFile, adminSocket] { unlink(file) }
    }

    private func outputFile(of part: Part) -> String { "\(dataDirectory)/\(part.rawValue).out" }

    /// The end of a process's standard output and error since its last start.
    package func output(of part: Part) -> [UInt8] { (try? Disk.tail(outputFile(of: part), bytes: 64 << 10)) ?? [] }

    /// Returns the proxy's internal ports. They are persisted, so that the processes find each other after one of them
    /// restarts.
    package func ports() throws -> CaddyConfiguration.Ports {
        let known = (ProcFile.read(portsFile) ?? "").split(whereSeparator: \.isWhitespace).compactMap { UInt16($0) }
        // Earlier versions also used unprivileged ports.
        if known.count == 2, known.allSatisfy(Self.privilegedPorts.contains) {
            return .init(names: known[0], pages: known[1])
        }
        guard let names = Self.freePort(SOCK_DGRAM, hosts: [1]),
            let pages = Self.freePort(SOCK_STREAM, hosts: [1, 2, 3, 5])
        else {
            throw StellarError(.unavailable, "no free port in \(Self.privilegedPorts) on 127.0.0.1")
        }
        try Disk.replace(portsFile, with: "\(names) \(pages)\n")
        return .init(names: names, pages: pages)
    }

    /// Only root can bind these ports. Otherwise, another user could take a port during a restart and redirect Caddy's
    /// requests.
    private static let privilegedPorts = PortTable.reserved

    /// Returns a port that is free on 127.0.0.N for every N in `hosts`.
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
