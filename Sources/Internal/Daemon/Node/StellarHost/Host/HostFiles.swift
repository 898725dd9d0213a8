import Glibc
package import StellarAgent
package import StellarCore
import StellarLogs
import StellarNet
package import StellarPlanning
import StellarRuntime
package import StellarState
import StellarSystem

/// Manages the per-container files in the data directory. `containers/<id>/` holds a container's log and its hosts,
/// hostname and resolv.conf files. New containers get a copy of the data directory's `resolv.conf`.
package struct HostFiles: FilesBackend {
    package var dataDirectory: String
    /// The store with the secrets to mask in quoted output.
    package var store: (any StoreBackend)?

    package init(dataDirectory: String, store: (any StoreBackend)? = nil) {
        self.dataDirectory = dataDirectory
        self.store = store
    }

    private var containers: String { "\(dataDirectory)/containers" }

    /// Creates the directories with the logs, so that a log collector can mount them on a new node.
    package func prepareDirectory() async throws {
        for path in [containers, ended] {
            // Container logs can contain sensitive data, so only root may read them.
            try await blocking { try Disk.makeDirectory(path, mode: 0o700) }
        }
    }

    /// Writes the resolv.conf for new containers. Running containers keep their existing copy.
    func setNameserver(_ gateway: IPv4Address) async throws {
        let path = "\(dataDirectory)/resolv.conf"
        try await blocking {
            let text = Self.resolvConf(gateway: gateway, domains: HostResolvers().current().domains)
            // A needless write would keep the daemon from starting on a full disk.
            if ProcFile.read(path) != text { try Disk.replace(path, with: text) }
        }
    }

    package func files(_ id: ContainerID) -> SlotFiles { SlotFiles(directory: "\(containers)/\(id)") }

    package func prepare(_ slot: Slot, address: IPv4Address?) async throws -> SlotFiles {
        let files = files(slot.id)
        let (directory, shared) = ("\(containers)/\(slot.id)", "\(dataDirectory)/resolv.conf")
        try await blocking {
            try Disk.makeDirectory(directory)
            RetainedLogs(directory: ended).restore(slot.id.description, to: directory)
            let resolvConf = ProcFile.read(shared) ?? ""
            // The nameserver listens on the bridge's address.
            let gateway = resolvConf.split(separator: "\n").first { $0.hasPrefix("nameserver ") }
                .flatMap { IPv4Address(String($0.trimmingPrefix("nameserver "))) }
            try Disk.replace(files.hosts, with: Self.hosts(slot, address: address, gateway: gateway))
            try Disk.replace(files.hostname, with: "\(slot.hostname ?? slot.id.description)\n")
            try Disk.replace(files.resolvConf, with: Self.resolvConf(resolvConf, for: slot.service, at: address))
        }
        return files
    }

    package func remove(_ id: String) async throws {
        // The id is used as a directory name, so reject path traversal. No directory exists for such an id.
        guard !id.hasSlash, id != ".", id != "..", !id.isEmpty else { return }
        let (directory, ended) = ("\(containers)/\(id)", ended)
        try await ContainerFile.remove([SlotFiles(directory: directory).copies])
        try await blocking {
            RetainedLogs(directory: ended).take(id, from: directory)
            try Disk.removeDirectory(directory)
        }
    }

    package func removeOldLogs() async {
        let ended = ended
        try? await blocking { RetainedLogs(directory: ended).removeOld() }
    }

    /// The path of this node's event log.
    package var events: String { "\(dataDirectory)/events.log" }

    /// The directory with the logs of removed replicas.
    private var ended: String { "\(dataDirectory)/ended" }

    /// Returns the ids of the containers that have a log on this node, and whether each container has been removed.
    func logs() throws -> [(id: String, isEnded: Bool)] {
        var logs: [String: Bool] = [:]
        // In this order, a log that moves while its container is removed is in one of the two listings.
        for folder in [containers, ended] {
            for id in try Disk.names(in: folder) where logs[id] == nil {
                if access(SlotFiles(directory: "\(folder)/\(id)").log, F_OK) == 0 { logs[id] = folder == ended }
            }
        }
        return logs.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// Returns a reader that follows a container's log when the container is removed or created again.
    func log(_ id: String, on node: String, _ span: ReplicaLog.Span) -> ReplicaLog {
        let path = SlotFiles(directory: "\(containers)/\(id)").log
        return ReplicaLog(id, on: node, at: path, or: SlotFiles(directory: "\(ended)/\(id)").log, span)
    }

    package func ids() async throws -> [String] {
        let containers = containers
        return try await blocking { try Disk.names(in: containers) }
    }

    package var hostPaths: HostPathRecords { HostPathRecords(directory: "\(dataDirectory)/host-paths") }

    package func checkHostPaths(_ paths: [String], for user: HostPathUser) async throws {
        try await blocking { try HostMounts.run { for path in paths { try hostPaths.check(path, for: user) } } }
    }

    package func recordHostPaths(_ paths: [String], for user: HostPathUser) async throws {
        try await blocking {
            try HostMounts.run { for path in paths { try hostPaths.record(path, for: user) } }
        }
    }

    package func shortage() async -> String? {
        if access(dataDirectory, W_OK) != 0, errno == EROFS { return "the disk of \(dataDirectory) is read-only" }
        guard let space = DiskRoom(at: dataDirectory), space.isFull else { return nil }
        let left =
            space.isOutOfInodes ? "too many files: \(space.freeInodes) inodes" : HumanSize.format(space.freeBytes)
        return "the disk of \(dataDirectory) is full (\(left) left)"
    }

    package func lastLines(_ id: ContainerID, count: Int, since: Int64) async -> [String] {
        let path = files(id).log
        let records = try? await blocking {
            let start = LogStarts.nearest(to: since, in: LogStarts.read(of: path)) ?? 0
            var reader = LogReader(path, times: LogTimeRange(since: start))
            return reader.last(count)
        }
        let lines = Array(LogRecord.lines(of: records ?? []).suffix(count))
        return store?.maskingSecrets(of: id.app, in: lines) ?? lines
    }

    /// Returns the contents of a container's `/etc/hosts`, which maps its own names to its IP address.
    ///
    /// For a replica, these include its service's names, so that a health check that uses them tests this replica.
    package static func hosts(_ slot: Slot, address: IPv4Address?, gateway: IPv4Address?) -> String {
        let names = [slot.hostname, slot.id.description].compactMap(\.self).joined(separator: " ")
        let loopback = IPv4Address(127, 0, 0, 1)
        let extra = slot.service.extraHosts.map { entry in
            "\(entry.address == HostEntry.hostGateway ? "\(gateway ?? loopback)" : entry.address) \(entry.name)\n"
        }.joined()
        let isReplica = !slot.id.isTemporary && !slot.service.extraHosts.contains { $0.name == slot.id.service }
        let aliases = isReplica ? " \(slot.id.service) \(slot.id.serviceDNSName)" : ""
        // On the host network, no interface has the container's address.
        let own = (slot.service.networkMode == .host ? nil : address) ?? loopback
        let overridden = Set(slot.service.extraHosts.map { $0.name.lowercased() })
        let otherNames = (slot.service.aliases + slot.service.networks.flatMap(\.aliases)).filter {
            !slot.id.isTemporary && !overridden.contains($0.lowercased())
        }
        return """
            127.0.0.1 localhost localhost.localdomain
            \(own) \(names)\(aliases)
            ::1 localhost ip6-localhost ip6-loopback
            fe00::0 ip6-localnet
            ff00::0 ip6-mcastprefix
            ff02::1 ip6-allnodes
            ff02::2 ip6-allrouters
            \(extra)\(otherNames.map { "\(own) \($0)\n" }.joined())
            """
    }

    /// Adapts the node's resolv.conf to a service. Its `dns` servers are not listed: the nameserver forwards to them.
    static func resolvConf(_ shared: String, for service: Service, at address: IPv4Address?) -> String {
        shared.split(separator: "\n").map { line in
            if line.hasPrefix("search "), !service.dnsSearchDomains.isEmpty {
                return "search \(service.dnsSearchDomains.joined(separator: " "))\n"
            }
            // See ServiceForward.swift for why a container on the host network queries its own address.
            if line.hasPrefix("nameserver "), service.networkMode == .host, let address {
                return "nameserver \(address)\n"
            }
            return "\(line)\n"
        }.joined()
    }

    /// Returns the shared resolv.conf. With `ndots:0`, a name is tried unqualified first, because the nameserver
    /// resolves the short service names of the calling app. glibc then tries the host's search domains. musl does not,
    /// so the nameserver searches them on its behalf.
    ///
    /// The search list is never empty. Otherwise glibc would derive one from the host name, and leak queries such as
    /// `redis.web.0` to public DNS.
    static func resolvConf(gateway: IPv4Address, domains: [String]) -> String {
        let search = domains.isEmpty ? "." : domains.joined(separator: " ")
        return "nameserver \(gateway)\nsearch \(search)\noptions ndots:0\n"
    }
}

extension Slot {
    /// The container's host name; nil if it is the replica's id. As in Docker, the name comes with a shared network.
    var hostname: String? {
        service.hostname ?? (service.networkMode == .host ? AddressDetection.hostName() : sharedNetwork?.hostname)
    }
}
