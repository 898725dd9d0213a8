package import StellarAPI
package import StellarRuntime
import StellarSystem
import StellarVolumes

extension HealthDiskUsage {
    /// One measurement at a time, because each one visits every file.
    private static let turn = AsyncLock()

    /// Measures what uses this node's disk.
    package static func measure(dataDirectory: String, runtime: ContainerRuntime) async -> [HealthDiskUsage] {
        var images: [String] = []
        if let content = try? await runtime.contentDirectory() { images = [Disk.parent(of: content)] }
        let volumes = ["\(dataDirectory)/volumes"]
        let logs = ["\(dataDirectory)/containers", "\(dataDirectory)/ended"]
        let parts: [(kind: String, paths: [String], excluded: [String])] = [
            ("images", images, []), ("volumes", volumes, []), ("logs", logs, []),
            ("state", [dataDirectory], images + volumes + logs),
        ]
        return await turn.withLock { () async -> [HealthDiskUsage] in
            var result: [HealthDiskUsage] = []
            for part in parts where !Task.isCancelled {
                var usage = HealthDiskUsage()
                for path in part.paths {
                    guard let size = try? await VolumeFolders.size(ofDirectory: path, excluding: part.excluded) else {
                        continue
                    }
                    usage.kind = part.kind
                    usage.size += size
                }
                if !usage.kind.isEmpty { result.append(usage) }
            }
            var users = await writableLayers(of: runtime)
            if let index = result.firstIndex(where: { $0.kind == "images" }) {
                let layers: UInt64 = users.reduce(0) { $0 + $1.size }
                let total = result[index].size
                result[index].size = total - min(layers, total)
                result.append(entry("containers", layers))
            }
            users += await eachVolume(in: volumes[0])
            if let disk = DiskSpace(at: dataDirectory) {
                result.append(entry("free", disk.freeBytes, inodes: disk.totalInodes > 0 ? disk.freeInodes : nil))
            }
            return result + largest(of: users)
        }
    }

    private static func entry(_ kind: String, _ size: UInt64, inodes: UInt64? = nil) -> HealthDiskUsage {
        var usage = HealthDiskUsage()
        usage.kind = kind
        usage.size = size
        if let inodes { usage.inodes = inodes }
        return usage
    }

    private static func writableLayers(of runtime: ContainerRuntime) async -> [HealthDiskUsage] {
        let snapshots = (try? await runtime.ownedSnapshots()) ?? []
        var users: [HealthDiskUsage] = []
        for snapshot in snapshots where !Task.isCancelled {
            guard let used = try? await runtime.diskUsage(of: snapshot) else { continue }
            users.append(entry("replica/\(snapshot.container)", used.bytes, inodes: used.inodes))
        }
        return users
    }

    private static func eachVolume(in directory: String) async -> [HealthDiskUsage] {
        let names: [String] = ((try? Disk.names(in: directory)) ?? []).filter {
            !$0.hasPrefix(".") && $0 != "lost+found"
        }
        let paths: [String] = names.map { "\(directory)/\($0)" }
        guard let bytes = try? await VolumeFolders.sizes(of: paths, in: directory),
            let inodes = try? await VolumeFolders.inodes(of: paths, in: directory)
        else { return [] }
        return zip(names, paths).compactMap { name, path in
            bytes[path].map { entry("volume/\(name)", $0, inodes: inodes[path]) }
        }
    }

    /// The five users with the most bytes, and the one with the most inodes.
    private static func largest(of users: [HealthDiskUsage]) -> [HealthDiskUsage] {
        let mostInodes = users.max { $0.inodes < $1.inodes }
        let sorted = users.sorted { $0.size > $1.size }
        return Array(sorted.prefix(5)) + sorted.dropFirst(5).filter { $0.kind == mostInodes?.kind }
    }
}
