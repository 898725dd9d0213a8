import Glibc
import StellarCore
import StellarSystem

/// Retains the logs of removed containers.
struct RetainedLogs: Sendable {
    private static let lifetime: time_t = 7 * 24 * 3600
    /// Keeps a frequent job from pushing out the logs of other services.
    static let maximumPerService = 100
    private static let maximum = 1000

    /// The directory with one subdirectory for each container id.
    var directory: String

    /// Keeps the log of a container whose directory, `source`, is about to be removed.
    func take(_ id: String, from source: String) {
        let names = Self.logFiles(in: source)
        guard !names.isEmpty else { return }
        let target = "\(directory)/\(id)"
        try? Disk.removeDirectory(target)
        try? Disk.makeDirectory(target, mode: 0o700)
        for name in names { rename("\(source)/\(name)", "\(target)/\(name)") }
    }

    /// Moves the log of an earlier container to the directory of a new one with the same id, which then appends to it.
    func restore(_ id: String, to target: String) {
        let source = "\(directory)/\(id)"
        let names = Self.logFiles(in: source)
        guard !names.isEmpty, Self.logFiles(in: target).isEmpty else { return }
        for name in names { rename("\(source)/\(name)", "\(target)/\(name)") }
        try? Disk.removeDirectory(source)
    }

    /// Removes the logs that have expired, and the oldest ones if there are too many.
    func removeOld() {
        let logs = ((try? Disk.names(in: directory)) ?? []).compactMap { id -> (time: time_t, id: String)? in
            var status = stat()
            return stat("\(directory)/\(id)", &status) == 0 ? (status.st_mtim.tv_sec, id) : nil
        }
        var kept = 0
        var keptByService: [String: Int] = [:]
        for log in logs.sorted(by: >) {
            let service = ContainerID(log.id).map { "\($0.app).\($0.service)" } ?? ""
            let hasRoom = kept < Self.maximum && keptByService[service, default: 0] < Self.maximumPerService
            if hasRoom, time(nil) - log.time <= Self.lifetime {
                kept += 1
                keptByService[service, default: 0] += 1
            } else {
                try? Disk.removeDirectory("\(directory)/\(log.id)")
            }
        }
    }

    private static func logFiles(in directory: String) -> [String] {
        ((try? Disk.names(in: directory)) ?? []).filter { $0 == "log" || $0.hasPrefix("log.") }
    }
}
