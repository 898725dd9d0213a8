import Glibc
import StellarCore
import StellarSystem

/// The WireGuard device. The kernel's own, or where it has none a process of `wireguard-go`, which goes on when the daemon
/// ends. `wg` speaks with both.
extension Overlay {
    /// In seconds. Clocks are slewed by less.
    private static let clockTolerance = 2

    /// This host's public key, as the other nodes need it.
    ///
    /// Peers refuse a handshake with an earlier time than the last one of the same key (section 5.1 of the paper). After this
    /// host's clock was ahead, only a new key is of use. The time of the file says when the key was last used.
    ///
    /// - Throws: ``NetworkError``.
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
                throw NetworkError(.internalError, "\(error.operation) \(error.path): \(error.reason)")
            }
        }
        let text = try await run("wg", ["pubkey"], input: ProcFile.read(keyPath) ?? "")
        guard let key = WireGuardKey(text.filter { !$0.isWhitespace }) else {
            throw NetworkError(
                .failedPrecondition,
                "\(keyPath) has no key of WireGuard; remove it, and the next start makes a new one"
            )
        }
        return key
    }

    /// Makes the device, and gives it its key, its port and its peers.
    ///
    /// - Returns: whether any of these was different.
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
        // It returns when the device is there.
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
            throw NetworkError(
                .failedPrecondition,
                "\(kernel)\(program) is not installed; the overlay `wireguard` needs it: install Debian's package "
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
