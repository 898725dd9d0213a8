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
    private func publicKey() async throws -> WireGuardKey {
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

    /// Creates the device if it is missing, and sets its key, port and the node's tunnel addresses.
    ///
    /// - Returns: The public key.
    /// - Throws: `StellarError`.
    package func setUpWireGuard(for node: String, port: UInt16) async throws -> WireGuardKey {
        let key = try await publicKey()
        if try await RouteSession.open({ try device(in: &$0) }) == nil { try await makeDevice() }
        let state = try await wireGuardState()
        let isOutdated = state.publicKey != key.description || state.port != port
        if isOutdated {
            let settings = ["private-key", "/dev/stdin", "listen-port", "\(port)"]
            _ = try await run("wg", ["set", wireguardName] + settings, input: ProcFile.read(keyPath) ?? "")
        }
        let wasUp = try await RouteSession.open { session in
            let device = try wireGuardDevice(in: &session)
            // The first address is the source of the host's own packets.
            let own = [IPv4Address.tunnel(of: node), .tunnelProbe(of: node)]
            for old in try session.addresses(of: device) where !own.contains(old.address) {
                try session.deleteAddress(old)
            }
            for address in own {
                try session.addAddress(address, prefixLength: IPv4Subnet.tunnels.prefixLength, to: device)
            }
            if !device.isUp { try session.setUp(device) }
            return device.isUp
        }
        if isOutdated || !wasUp { try await enlargeReceiveBuffer() }
        return key
    }

    package func wireGuardState() async throws -> WireGuardState {
        WireGuardState(dump: try await run("wg", ["show", wireguardName, "dump"]))
    }

    /// Replaces the device's peers, without interrupting those that stay the same.
    ///
    /// - Parameter presharedKey: 32 bytes in base64, which every handshake needs (WireGuard paper, section 5.2).
    package func setPeers(_ peers: [WireGuardPeer], presharedKey: String) async throws {
        let state = try await wireGuardState()
        // `wg set` reads each peer's key from a file, and a pipe can be read only once.
        let keys = state.configuration(giving: peers, presharedKey: presharedKey)
        if !keys.isEmpty { _ = try await run("wg", ["addconf", wireguardName, "/dev/stdin"], input: keys) }
        let changes = state.changes(to: peers)
        if !changes.isEmpty { _ = try await run("wg", ["set", wireguardName] + changes) }
    }

    /// Limits the size of packets to the tunnel addresses of these nodes, and lifts all other limits.
    ///
    /// - Parameter node: This node.
    package func setPathMTUs(_ limits: [String: UInt32], from node: String) async throws {
        try await RouteSession.open { session in
            let link = try wireGuardDevice(in: &session).index
            let source = IPv4Address.tunnel(of: node)
            let wanted = limits.compactMap { peer, mtu in
                IPv4Subnet(containing: .tunnel(of: peer), prefixLength: 32).map {
                    Route(destination: $0, link: link, source: source, origin: OverlayState.origin, mtu: mtu)
                }
            }
            let present = try session.routes().filter { $0.origin == OverlayState.origin && $0.source == source }
            for route in present where !wanted.contains(route) { try session.deleteRoute(route) }
            for route in wanted where !present.contains(route) { try session.addRoute(route) }
        }
    }

    func wireGuardDevice(in session: inout RouteSession) throws -> Link {
        guard let device = try device(in: &session) else {
            throw StellarError(.internalError, "interface \(wireguardName) was removed; it will be recreated")
        }
        return device
    }

    /// Says what this host lacks for WireGuard, and how to get it; nil if it lacks nothing. Leaves no device behind.
    package func wireGuardObstacle() async throws -> String? {
        guard ProgramSearch.path(of: "wg") != nil else { return "wg is missing; install the package wireguard-tools" }
        let hasDevice: Bool = try await RouteSession.open { session in
            if try device(in: &session) != nil { return true }
            guard try makeKernelDevice(in: &session) else { return false }
            let probe: Link = try wireGuardDevice(in: &session)
            try session.delete(probe)
            return true
        }
        guard !hasDevice else { return nil }
        guard ProgramSearch.path(of: "wireguard-go") != nil else {
            return "the kernel has no WireGuard; install the package wireguard-go"
        }
        let tun: Int32 = open("/dev/net/tun", O_RDWR | O_CLOEXEC)
        guard tun >= 0 else { return "the kernel has no WireGuard, and wireguard-go needs access to /dev/net/tun" }
        close(tun)
        return nil
    }

    /// - Returns: false if the kernel has no WireGuard.
    private func makeKernelDevice(in session: inout RouteSession) throws -> Bool {
        do {
            try session.createWireGuard(wireguardName)
            return true
        } catch let error as SystemCallError where error.number == EOPNOTSUPP {
            return false
        }
    }

    private func makeDevice() async throws {
        let isInKernel: Bool = try await RouteSession.open { try makeKernelDevice(in: &$0) }
        // The command returns once the device exists.
        if !isInKernel { _ = try await run("wireguard-go", [wireguardName]) }
    }

    /// `wireguard-go` opens its socket some milliseconds after the device is up, and a new one for a new port.
    private static let (socketAttempts, socketPause) = (50, Duration.milliseconds(20))

    /// See ``WireGuardProcess/enlargeReceiveBuffer()``.
    private func enlargeReceiveBuffer() async throws {
        guard try await RouteSession.open({ try device(in: &$0) })?.kind == "tun",
            let process = try await BlockingThreads.run({ WireGuardProcess(device: wireguardName) })
        else { return }
        for _ in 0..<Self.socketAttempts {
            if try await BlockingThreads.run({ process.enlargeReceiveBuffer() }) { return }
            try await Task.sleep(for: Self.socketPause)
        }
    }

    private static let packages = ["wg": "wireguard-tools", "wireguard-go": "wireguard-go"]

    private func run(_ program: String, _ arguments: [String], input: String = "") async throws -> String {
        guard let path = ProgramSearch.path(of: program) else {
            let kernel = program == "wg" ? "" : "the kernel has no WireGuard (modprobe wireguard), and "
            throw StellarError(
                .failedPrecondition,
                "\(kernel)\(program) is not installed; the overlay `wireguard` needs it: install the Debian package "
                    + "\(Self.packages[program] ?? program)"
            )
        }
        // Ubuntu's AppArmor profile lets wg read a pipe, but no file outside /etc/wireguard, such as our usual input.
        let command = (input.isEmpty ? [] : ["/bin/sh", "-c", #"/bin/cat | "$@""#, "sh"]) + [path] + arguments
        return try await ProgramRun.output(
            of: command[0],
            Array(command.dropFirst()),
            input: input,
            command: "\(program) \(arguments.first ?? "")"
        )
    }
}
