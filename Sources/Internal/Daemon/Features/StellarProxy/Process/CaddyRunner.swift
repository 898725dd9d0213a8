import Glibc
import StellarCore
import StellarSystem

/// Finds the installed Caddy, and waits for its process to start and stop.
actor CaddyRunner {
    /// How long Caddy may take to start. A small node that is also starting containers can need half a minute.
    private static let startLimit = Duration.seconds(90)
    /// How long Caddy may take to finish its requests and exit.
    private static let stopLimit = Duration.seconds(20)

    nonisolated let sockets: ProxySockets
    private let settings: NodeProxy.Settings
    private let process: CaddyProcess
    private let clock: HostClock
    private var installed: CaddyBinary?

    init(settings: NodeProxy.Settings, process: CaddyProcess, clock: HostClock) {
        self.settings = settings
        self.process = process
        self.clock = clock
        sockets = ProxySockets(store: process.socketStore)
    }

    func installedCaddy() async throws -> CaddyBinary {
        guard let path = process.caddyPath() else {
            throw StellarError(
                .failedPrecondition,
                "caddy is not installed on this node; install it: apt install caddy"
            )
        }
        if let installed, installed.path == path, installed.stamp == CaddyBinary.stamp(of: path) { return installed }
        let caddy = try await CaddyBinary(path: path, user: process.user)
        installed = caddy
        return caddy
    }

    nonisolated var exitReason: String {
        let error = CaddyBinary.errorMessage(in: process.output)
        return error.isEmpty ? "caddy exited" : "caddy exited: \(error)"
    }

    /// - Parameter isNew: whether this daemon has started the process.
    func waitUntilServing(isNew: Bool) async throws -> DetachedProcess {
        let start = clock.now
        while let running = process.running {
            // A Caddy that an earlier daemon started may still listen on other ports.
            if await process.admin.isConfigured(), !isNew || acceptsConnections { return running }
            guard clock.now - start < Self.startLimit else {
                running.signal(SIGKILL)
                throw StellarError(.unavailable, "caddy did not start within \(GoDuration.format(Self.startLimit))")
            }
            // On a slow machine, frequent checks would take the processor away from Caddy.
            try await clock.sleep(for: max(.milliseconds(25), (clock.now - start) / 20))
        }
        throw StellarError(.unavailable, exitReason)
    }

    /// Makes sure that a new Caddy can have its ports and its admin socket, and returns the sockets that are held for it.
    func prepareStart(
        with configuration: CaddyConfiguration,
        after former: DetachedProcess?
    ) async throws -> [ProxySocket: Int32] {
        // A Caddy that is still exiting serves no app any more, but would delete the new one's admin socket.
        if let former { await stop(former, signal: SIGKILL) }
        do {
            let held = try sockets.hold(configuration.sockets)
            sockets.resetOptions()
            sockets.setListening(true)
            if !configuration.version.inheritsSockets {
                for port in [settings.httpPort, settings.httpsPort] { try checkIsFree(port) }
            }
            return held
        } catch let failure as ProxySockets.BindFailure {
            if case .tcp(let port) = failure.socket { try checkIsFree(port) }
            let reason = String(cString: strerror(failure.number)).lowercased()
            let advice = failure.number == EADDRINUSE ? "; find the process with ss -tuanp, and stop it" : ""
            throw StellarError(.failedPrecondition, "cannot bind \(failure.socket.name): \(reason)\(advice)")
        }
    }

    private func checkIsFree(_ port: Int) throws {
        guard let holder = PortHolder.ofTCP(port: port) else { return }
        let flag = port == settings.httpPort ? "--proxy-http-port" : "--proxy-https-port"
        throw StellarError(
            .failedPrecondition,
            "port \(port) is in use by \(holder); stop that process, or change \(flag)"
        )
    }

    private var acceptsConnections: Bool {
        [settings.httpPort, settings.httpsPort].allSatisfy { LoopbackSocket.send([], toPort: UInt16(clamping: $0)) }
    }

    /// Signals Caddy, and kills it if it does not exit in time.
    ///
    /// - Parameter next: the next Caddy's sockets. If this one has bound them itself, they are taken as soon as it closes them.
    func stop(_ caddy: DetachedProcess, signal: Int32, holding next: [ProxySocket]? = nil) async {
        caddy.signal(signal)
        let end = clock.now + Self.stopLimit
        while caddy.isRunning, clock.now < end {
            guard (try? await clock.sleep(for: .milliseconds(25))) != nil else { return }
            if let next { _ = try? sockets.hold(next) }
        }
        caddy.signal(SIGKILL)
    }
}
