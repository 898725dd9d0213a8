import Glibc
import StellarCore
import StellarSystem

/// Manages the WireGuard device. If the kernel lacks WireGuard, a `wireguard-go` process provides the device and
/// outlives the daemon. `wg` configures both kinds.
extension Overlay {
    /// The backward clock adjustment to tolerate, in seconds. Clock slewing stays below this.
    private static let clockTolerance = 2

    /// Returns this host's public key.
    ///
    /// Peers reject a handshake whose timestamp is older than the last one from the same key (WireGuard paper, section
    /// 5.1). If this host's clock was ahead, it therefore needs a new key. The key file's timestamp records when the
    /// key was last used.
    ///
    /// - Throws: `StellarError`.
    package func publicKey() async throws -> WireGuardKey {
        var status = stat()
        let isThere = stat(keyPath, &status) == 0
        let isOfTheFuture = isThere && status.st_mtim.tv_sec > Int(HostClock.system.unixSeconds) + Self.clockTolerance
        if isThere, !isOfTheFuture { utimensat(AT_FDCWD, keyPath, nil, 0) }
        if !isThere || isOfTheFuture {
            let key = try await run("wg", ["genkey"])
            do {
                try FileReplacement.replace(keyPath, with: Array(key.utf8), mode: 0o600, isDurable: true)
            } catch {
                throw StellarError(.internalError, "\(error.operation) \(error.path): \(error.reason)")
            }
        }
        let text = try await run("wg", ["pubkey"], input: ProcFile.read(keyPath) ?? "")
        guard let key = WireGuardKey(text.filter { !$0.isWhitespace }) else {
            throw StellarError(
                .failedPrecondition,
                "\(keyPath) is not a valid WireGuard key file; remove it and restart the daemon to create a new one"
            )
        }
        return key
    }

    /// Creates the device and sets its key, port and peers.
    ///
    /// - Returns: Whether anything changed.
    func ensure(_ tunnel: WireGuardTunnel, after earlier: OverlayPlan?) async throws -> Bool {
        if try await RouteSession.open({ try device(named: wireguardName, in: &$0) }) == nil { try await makeDevice() }
        let state = WireGuardState(dump: try await run("wg", ["show", wireguardName, "dump"]))
        let changes = state.changes(
            to: tunnel,
            ownKey: try await publicKey(),
            keyPath: keyPath,
            earlier: earlier?.tunnel,
            now: Int(HostClock.system.unixSeconds)
        )
        guard !changes.isEmpty else { return false }
        _ = try await run("wg", ["set", wireguardName] + changes)
        return true
    }

    private func makeDevice() async throws {
        let name = wireguardName
        let isInKernel = try await RouteSession.open { session in
            do {
                try session.createWireGuard(name)
                return true
            } catch let error as SystemCallError where error.number == EOPNOTSUPP {
                return false
            }
        }
        // The command returns once the device exists.
        if !isInKernel { _ = try await run("wireguard-go", [name]) }
    }

    /// `wireguard-go` opens its socket some milliseconds after the device is up, and a new one for a new port.
    private static let (socketAttempts, socketPause) = (50, Duration.milliseconds(20))

    /// See ``WireGuardProcess/enlargeReceiveBuffer()``.
    func enlargeReceiveBuffer() async throws {
        let name = wireguardName
        guard try await RouteSession.open({ try device(named: name, in: &$0) })?.kind == "tun",
            let process = try await BlockingThreads.run({ WireGuardProcess(device: name) })
        else { return }
        for _ in 0..<Self.socketAttempts {
            if try await BlockingThreads.run({ process.enlargeReceiveBuffer() }) { return }
            try await Task.sleep(for: Self.socketPause)
        }
    }

    private static let packages = ["wg": "wireguard-tools", "wireguard-go": "wireguard-go"]

    private func run(_ program: String, _ arguments: [String], input: String = "") async throws -> String {
        guard let path = ProgramSearch.path(of: program, in: HostPrograms.searchPath) else {
            let kernel = program == "wg" ? "" : "the kernel has no WireGuard (modprobe wireguard), and "
            throw StellarError(
                .failedPrecondition,
                "\(kernel)\(program) is not installed; the overlay `wireguard` needs it: install the Debian package "
                    + "\(Self.packages[program] ?? program)"
            )
        }
        return try await HostPrograms.run(
            path,
            arguments,
            input: input,
            command: "\(program) \(arguments.first ?? "")"
        )
    }
}

extension OverlayPlan {
    var tunnel: WireGuardTunnel? {
        guard case .wireguard(let tunnel) = device else { return nil }
        return tunnel
    }
}
