package import StellarAPI
package import StellarRuntime
import StellarSystem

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
            return result
        }
    }
}
