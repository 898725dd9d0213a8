import Glibc
package import Logging
package import StellarCore
package import StellarNet
import StellarPlanning
import StellarState
package import StellarSystem

/// Supervises the node's ``NameserverProcess``, and writes the zone for it. The process keeps running when the daemon stops.
package actor NodeNameserver {
    /// How often the process is checked.
    private static let period = Duration.seconds(2)
    /// The timeout for the process to start or exit. It takes a few milliseconds on an idle host.
    private static let processLimit = Duration.seconds(10)
    private static let pollInterval = Duration.milliseconds(5)

    /// A process that has not touched its status file for this many checks in a row is replaced.
    private static let maximumSilentChecks = 5

    private let files: NameserverFiles
    private let zone: LiveZone
    private let settings: @Sendable (IPv4Subnet) -> NameserverSettings
    private let controller: Controller
    private let clock: HostClock
    private let logger: Logger
    private let turn = AsyncLock()

    /// The node's subnet, and a resolver with the settings of the process for ``ask(_:type:app:)``.
    private var current: (subnet: IPv4Subnet, resolver: Nameserver)?
    private var heartbeat = (time: 0, silentChecks: 0)
    private var isZoneComplete = false
    /// Replaced processes that have yet to exit.
    private var retired: [DetachedProcess] = []

    package init(
        stateDirectory: String,
        zone: LiveZone,
        clock: HostClock,
        logger: Logger,
        settings: @escaping @Sendable (IPv4Subnet) -> NameserverSettings
    ) {
        files = NameserverFiles(directory: "\(stateDirectory)/nameserver")
        controller = Controller(failure: "cannot serve DNS", interval: Self.period, clock: clock, logger: logger)
        self.zone = zone
        self.clock = clock
        self.logger = logger
        self.settings = settings
    }

    /// The reasons containers cannot resolve names. Empty if DNS works, or if the node has no subnet yet.
    package nonisolated var problems: [String] { controller.problems }

    /// Resolves a name as a container of `app` does, or as the host does if `app` is nil.
    ///
    /// - Throws: `StellarError`.
    package func ask(_ name: String, type: String, app: String?) async throws -> NameserverAnswer {
        guard let current else { throw StellarError(.unavailable, "the nameserver is waiting for this node's subnet") }
        if let problem = problems.first { throw StellarError(.unavailable, problem) }
        return try await current.resolver.ask(name, type: type, app: app)
    }

    /// Serves on the subnet's gateway. If that fails, ``run()`` retries.
    package func use(_ subnet: IPv4Subnet) async {
        guard current?.subnet != subnet else { return }
        current = (subnet, settings(subnet).nameserver(zone: zone, logger: logger))
        await controller.attempt { try await self.check() }
    }

    /// Hands the zone to the process. Call it once the zone is complete: until then, the previous daemon's zone is served.
    func publishZone() {
        guard !isZoneComplete else { return }
        isZoneComplete = true
        // The next check reports an error.
        try? zone.keepLog(at: files.zone)
    }

    /// Restarts the process whenever it has exited, until the task is cancelled.
    package func run() async {
        await controller.run(waitsFirst: true) { try await check() }
    }

    /// Stops the process, and waits until its port is free.
    package func stop() async {
        guard let process = files.process else { return }
        unlink(files.pid)
        for process in retired + [process] {
            process.signal(SIGTERM)
            try? await wait { !process.isRunning }
        }
    }

    private func check() async throws {
        try await turn.withLock { try await self.checkInTurn() }
    }

    private func checkInTurn() async throws {
        retired.removeAll { !$0.isRunning }
        guard let current else { return }
        let json = String(decoding: settings(current.subnet).encoded, as: UTF8.self)
        let arguments = ["nameserver", "--directory", files.directory, "--settings", json]
        let process: DetachedProcess? = try await workingProcess()
        if process.map({ isCurrent($0, arguments: arguments) }) != true { try await start(arguments) }
        if isZoneComplete { try zone.keepLog(at: files.zone) }
        if let reason = ProcFile.read(files.status), !reason.isEmpty { throw StellarError(.unavailable, reason) }
    }

    /// The process in the pid file; nil if it has exited, or has been killed because it hung.
    private func workingProcess() async throws -> DetachedProcess? {
        guard let process = files.process else { return nil }
        if process.isRunning, try await survivesHeartbeatCheck(process) { return process }
        logger.warning("the nameserver exited; starting it again")
        return nil
    }

    /// Kills the process if it has stopped touching its status file.
    private func survivesHeartbeatCheck(_ process: DetachedProcess) async throws -> Bool {
        var status = stat()
        // On a full disk, a working process may be unable to create the status file.
        guard stat(files.status, &status) == 0 else { return true }
        let time = status.st_mtim.tv_sec
        heartbeat = (time, time == heartbeat.time ? heartbeat.silentChecks + 1 : 0)
        guard heartbeat.silentChecks >= Self.maximumSilentChecks else { return true }
        logger.error("the nameserver is not responding; killing it", metadata: ["pid": "\(process.pid)"])
        process.signal(SIGKILL)
        try await wait { !process.isRunning }
        return process.isRunning
    }

    /// Whether the process was started with these arguments. Returns false after an upgrade, because an older binary may
    /// not understand the zone.
    private func isCurrent(_ process: DetachedProcess, arguments: [String]) -> Bool {
        !Disk.runsOlderProgram(process.pid)
            && ProcFile.commandLine(of: process.pid) == [Disk.ownProgram] + arguments
    }

    /// Starts a process. An earlier one serves until the new one has the port, and then exits by itself.
    private func start(_ arguments: [String]) async throws {
        files.process?.signal(PortHandover.signal)
        try Disk.makeDirectory(files.directory, mode: 0o700)
        if isZoneComplete { try zone.keepLog(at: files.zone) }
        for file in [files.status, files.output] { unlink(file) }
        let process = try DetachedProcess.start(Disk.ownProgram, arguments, environment: [:], log: files.output)
        // If the pid file is not written, the new process is the one that exits.
        retired.append(process)
        try await wait { access(files.status, F_OK) == 0 || !process.isRunning }
        guard process.isRunning else {
            let output = ProcFile.read(files.output)?.split(separator: "\n").first ?? "no error message"
            throw StellarError(.unavailable, "the nameserver exited: \(output)")
        }
        let earlier = files.process
        try Disk.replace(files.pid, with: process.description)
        retired = retired.filter { $0 != process } + [earlier].compactMap(\.self)
    }

    /// Returns when `isDone` is true, or after ``processLimit``.
    private func wait(until isDone: () -> Bool) async throws {
        let end = clock.now + Self.processLimit
        while !isDone(), clock.now < end { try await clock.sleep(for: Self.pollInterval) }
    }
}
