import Logging
import StellarCore
import StellarSystem

// Every operation is safe to repeat after a crash at any point: it finishes or undoes the earlier attempt. The daemon may
// run operations on different containers concurrently, but not on the same container.
extension ContainerNetwork {
    /// Creates the container's network namespace with loopback up, unless it exists, and returns its path.
    ///
    /// ``attach(_:loopbackOnly:)`` also does this. Call it earlier to create the task while CNI is running.
    @discardableResult
    package func makeNamespace(_ id: String) async throws -> String {
        try Self.checkID(id)
        let path = namespacePath(id)
        let result = resultPath(id)
        if !isPrepared { try await noting { try await self.prepareHost() } }
        try await BlockingThreads.run {
            // A result without a namespace is left over from before a reboot.
            if try !NetworkNamespace.exists(at: path) { try FileSystem.remove(result) }
            try NetworkNamespace.create(at: path)
        }
        return path
    }

    /// Returns the bind mount path of the container's user namespace, which exists only if the container uses one.
    package static func userNamespacePath(beside namespace: String) -> String {
        "\(Disk.parent(of: namespace))/user"
    }

    /// Creates the container's network namespace and the user namespace that owns it, unless both exist.
    ///
    /// - Parameter map: A line of `uid_map` (user_namespaces(7)).
    package func makeNamespace(_ id: String, users map: String) async throws {
        try Self.checkID(id)
        let (path, result) = (namespacePath(id), resultPath(id))
        let owner = Self.userNamespacePath(beside: path)
        if !isPrepared { try await noting { try await self.prepareHost() } }
        try await BlockingThreads.run {
            guard try ![path, owner].allSatisfy(NetworkNamespace.exists) else { return }
            try FileSystem.remove(result)
            try NetworkNamespace.create(at: path, owner: owner, map: map)
        }
    }

    /// The path at which a host-network container's bind mount of the node's network namespace is created.
    package static func hostNamespacePath(beside namespace: String) -> String {
        "\(Disk.parent(of: namespace))/host"
    }

    /// Makes the node's network namespace available to a container, because containerd may be running in another one.
    ///
    /// The container is still attached like any other, which reserves its address. Its own namespace stays empty, and the
    /// firewall forwards the address to the node (``ServiceForward/isHostContainer``).
    package func bindHostNamespace(for id: String) async throws {
        let path = Self.hostNamespacePath(beside: try await makeNamespace(id))
        try await BlockingThreads.run { try NetworkNamespace.bindOwn(at: path) }
    }

    /// Creates a network namespace, and connects it to the bridge with an interface named `eth0`.
    ///
    /// Calling it again returns the same attachment, or replaces the interface and possibly its address if it is broken. If
    /// a new attachment fails or is cancelled, its namespace is removed. Cancellation waits for the plugins to finish.
    ///
    /// - Parameters:
    ///   - id: A name for the container: 1 to 76 ASCII letters, digits, `.`, `_` or `-`, starting with a letter or a digit.
    ///   - loopbackOnly: Whether the container gets only a loopback interface. Detach the container before changing this.
    /// - Returns: The namespace's path and addresses.
    /// - Throws: The errors of ``prepare()``, or `StellarError`: `invalidArgument` for an invalid ID; `deadlineExceeded` if a
    ///   plugin times out; `internalError` if it fails, for example because the subnet is full.
    public func attach(_ id: String, loopbackOnly: Bool = false) async throws -> NetworkAttachment {
        // The daemon creates the namespace earlier, and finishes or undoes a partial attachment by itself.
        guard standalone != nil else { return try await connect(id, loopbackOnly: loopbackOnly) }
        return try await changing {
            guard !id.hasPrefix("_") else {
                throw StellarError(.invalidArgument, "invalid container ID \"\(id)\": start with a letter or a digit")
            }
            if let existing = try await attachment(id), (existing.address == nil) != loopbackOnly {
                throw StellarError(.failedPrecondition, "\(id) is attached with another loopbackOnly; detach it first")
            }
            try await prepareHost()
            let isNew = try await !attachedIDs().contains(id)
            // `host-local` refuses an ID that still has a lease.
            if !isNew, try await !check(id), let failure = try await undo(id) { throw failure }
            do {
                // Cancellation must not kill `host-local`, which could leave a lease without an owner.
                let attachment = try await shielded { try await self.connect(id, loopbackOnly: loopbackOnly) }
                try Task.checkCancellation()
                return attachment
            } catch {
                if isNew { try? await shielded { try await self.disconnect(id) } }
                throw error
            }
        }
    }

    private func connect(_ id: String, loopbackOnly: Bool) async throws -> NetworkAttachment {
        let path = try await makeNamespace(id)
        let networks = try await noting { try await self.foundNetworks() }
        if loopbackOnly {
            let (_, text) = try await networks.loopback.add(id, namespace: path, interface: "lo")
            try await keep(text, of: id)
            return NetworkAttachment(id: id, namespacePath: path)
        }
        switch try await state(id) {
        case .attached(let result):
            if let address = result.address(of: Self.interface), try await isWhole(id) {
                return attachment(id, address)
            }
            if let failure = try await undo(id) { throw failure }
        case .partial:
            if let failure = try await undo(id) { throw failure }
        case .missing, .empty:
            break
        }
        let subnet = try setup.requireSubnet()
        let bridge = bridge(subnet)
        // The bridge or its address may have been removed since the last attach.
        try await noting { try await bridge.ensure() }
        // These steps change different interfaces, so they can run concurrently.
        async let loopback = networks.loopback.add(id, namespace: path, interface: "lo")
        async let resolver: Void = redirectResolver(of: id, to: subnet.gateway ?? subnet.network)
        let (result, text) = try await networks.bridge.add(id, namespace: path, interface: Self.interface)
        _ = try await (loopback, resolver)
        guard let address = result.address(of: Self.interface) else {
            throw StellarError(
                .internalError,
                "no ips returned from cni: plugin \(networks.bridge.plugin.path) gave \(Self.interface) of \(id) no IPv4 "
                    + "address; \(CNIPluginPaths.remedy(networks.bridge.plugin.name))"
            )
        }
        try await markPort(in: result, with: address.address)
        try await route(id, through: subnet)
        try await keep(setMACAddress(for: address.address, in: path, result: text), of: id)
        await firewall.ipv6?.connect(address.address, namespace: path)
        return attachment(id, address)
    }

    /// Sets the interface group of the container's bridge port, by which ``NetworkPolicy`` ties it to its address.
    private func markPort(in result: CNIResult, with address: IPv4Address) async throws {
        let port = result.interfaces.first { $0.sandbox?.isEmpty != false && $0.name != configuration.bridge }
        try await RouteSession.open { session in
            guard let port, let link = try session.link(named: port.name) else {
                throw StellarError(.internalError, "the CNI bridge plugin did not report the port of \(address)")
            }
            try session.setGroup(of: link, to: address.rawValue)
            try session.disableARP(on: link)
        }
    }

    /// Replaces the container's random MAC address with one derived from its IP address, so that ARP entries stay valid when
    /// another container reuses the IP address.
    ///
    /// - Returns: `result` with the new MAC address, because CNI's CHECK compares it with the interface.
    private func setMACAddress(for address: IPv4Address, in namespace: String, result: [UInt8]) async throws -> [UInt8]
    {
        let derived = address.containerMAC
        let random = try await RouteSession.open(namespace: namespace) { session -> [UInt8]? in
            guard let link = try session.link(named: Self.interface) else { return nil }
            try session.setHardwareAddress(of: link, to: derived)
            return link.hardwareAddress
        }
        guard let random else { return result }
        let text = String(decoding: result, as: UTF8.self)
        return Array(text.replacing(Link.text(ofMAC: random), with: Link.text(ofMAC: derived)).utf8)
    }

    /// Whether the attachment passes CNI's CHECK. CHECK is as slow as ADD, so it runs only before repeating an ADD.
    private func isWhole(_ id: String) async throws -> Bool {
        do {
            try await verify(id)
            return true
        } catch let error as StellarError {
            logger.warning(
                "container network check failed; reattaching the container",
                metadata: ["stellar.id": "\(id)", "reason": "\(error.message)"]
            )
            return false
        }
    }

    /// Whether the container's namespace exists and either `eth0` has its address or the attachment is loopback-only.
    /// Returns false after a reboot, when the file may exist without the namespace.
    package func check(_ id: String) async throws -> Bool {
        guard case .attached = try await state(id) else { return false }
        return true
    }

    /// Returns the attachment that ``attach(_:loopbackOnly:)`` created, or nil if it is missing or incomplete.
    ///
    /// - Throws: `StellarError`: `invalidArgument` for an invalid ID, or `permissionDenied` without root.
    public func attachment(_ id: String) async throws -> NetworkAttachment? {
        guard case .attached(let result) = try await state(id) else { return nil }
        guard let address = result.address(of: Self.interface) else {
            return NetworkAttachment(id: id, namespacePath: namespacePath(id))
        }
        return attachment(id, address)
    }

    /// Runs CNI's CHECK: the bridge plugin compares addresses, routes and interfaces with the result of ADD.
    package func verify(_ id: String) async throws {
        guard case .attached = try await state(id) else {
            throw StellarError(.failedPrecondition, "\(id) is not attached to the network")
        }
        let resultPath = resultPath(id)
        let previous = try await BlockingThreads.run { Array(try FileSystem.read(resultPath).utf8) }
        let bridge = try await foundNetworks().bridge
        try await bridge.check(id, namespace: namespacePath(id), interface: Self.interface, previous: previous)
    }

    /// Detaches the container and deletes its namespace, if it exists. Stop the container's processes first.
    ///
    /// It finishes even if the task is cancelled. If a plugin fails, the error is logged and the namespace is still deleted, but
    /// the address may stay allocated until the next detach of this ID or ``teardown()``.
    ///
    /// - Throws: `StellarError`: `invalidArgument` for an invalid ID, or `permissionDenied` without root.
    public func detach(_ id: String) async throws {
        try Self.checkID(id)
        try await removing { try await self.disconnect(id) }
    }

    func disconnect(_ id: String) async throws {
        var failure: (any Error)?
        do {
            if let reason = try await undo(id) {
                logger.warning(
                    "CNI plugin failed; the container was removed from the network without it",
                    metadata: ["stellar.id": "\(id)", "reason": "\(reason)"]
                )
            }
        } catch {
            failure = error
        }
        let directory = directory(id)
        let path = namespacePath(id)
        try await BlockingThreads.run {
            try NetworkNamespace.delete(at: path)
            try NetworkNamespace.delete(at: Self.userNamespacePath(beside: path))
            try NetworkNamespace.delete(at: Self.hostNamespacePath(beside: path))
            try Disk.removeDirectory(directory)
        }
        if let failure { throw failure }
    }

    /// Returns the sorted IDs of all fully or partly attached containers.
    ///
    /// - Throws: `StellarError` if the state directory cannot be read.
    public func attachedIDs() async throws -> [String] {
        let directory = directory
        return try await BlockingThreads.run { try Disk.names(in: directory) }
    }

    /// The progress of an attachment.
    private enum State: Sendable {
        /// No namespace.
        case missing
        /// A namespace without `eth0`.
        case empty
        /// `eth0` exists and ADD did not finish; or `eth0` was deleted.
        case partial
        /// ADD finished, and `eth0` has the address.
        case attached(CNIResult)
    }

    private func state(_ id: String) async throws -> State {
        try Self.checkID(id)
        let path = namespacePath(id)
        let resultPath = resultPath(id)
        return try await BlockingThreads.run {
            guard try NetworkNamespace.exists(at: path) else { return .missing }
            var session = try RouteSession(namespace: path)
            let result = try? CNIResult(text: FileSystem.read(resultPath))
            let given = result?.address(of: Self.interface)
            guard let link = try session.link(named: Self.interface) else {
                // `eth0` is missing. That is expected for a loopback-only attachment; otherwise it was deleted.
                guard let result else { return .empty }
                return given == nil ? .attached(result) : .partial
            }
            guard let result, let given else { return .partial }
            let present = try session.addresses(of: link).contains { $0.address == given.address }
            return present ? .attached(result) : .partial
        }
    }

    /// Runs CNI's DEL. Returns the plugin's failure.
    private func undo(_ id: String) async throws -> StellarError? {
        try await unpublish(id)
        let path = namespacePath(id)
        let resultPath = resultPath(id)
        let (namespace, previous) = try await BlockingThreads.run {
            (
                try NetworkNamespace.exists(at: path) ? path : nil,
                try? Array(FileSystem.read(resultPath).utf8)
            )
        }
        var failure: StellarError?
        do {
            let bridge = try await foundNetworks().bridge
            try await bridge.delete(id, namespace: namespace, interface: Self.interface, previous: previous)
        } catch let error as StellarError {
            failure = error
        }
        try await BlockingThreads.run { try FileSystem.remove(resultPath) }
        return failure
    }

    /// Stores the result of ADD, which completes the attachment.
    private func keep(_ result: [UInt8], of id: String) async throws {
        let path = resultPath(id)
        try await BlockingThreads.run { try FileReplacement.replace(path, with: result) }
    }

    private func attachment(_ id: String, _ address: CNIResult.Address) -> NetworkAttachment {
        NetworkAttachment(
            id: id,
            namespacePath: namespacePath(id),
            address: address.address,
            gateway: address.gateway ?? subnet?.gateway
        )
    }

    /// Validates a container ID, which is used in directory names and in the environment of plugins.
    /// - Throws: `StellarError` if the ID is invalid.
    package static func checkID(_ id: String) throws {
        let allowed = id.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"):
                true
            default: false
            }
        }
        guard allowed, let first = id.utf8.first, first != UInt8(ascii: "."), first != UInt8(ascii: "-"),
            id.utf8.count <= maximumIDBytes
        else {
            throw StellarError(
                .invalidArgument,
                "invalid container ID \"\(id)\": use 1 to \(maximumIDBytes) letters, digits, \".\", \"_\" or \"-\", "
                    + "starting with a letter, a digit or \"_\""
            )
        }
    }

    /// containerd's limit on identifiers.
    private static let maximumIDBytes = 76
}
