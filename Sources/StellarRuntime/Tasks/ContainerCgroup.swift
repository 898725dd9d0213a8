import FoundationEssentials
import Glibc
import StellarCore
import StellarSystem

/// The control group of a container's task, read from the kernel.
///
/// The cgroup exists until the task is deleted, so it can still be read after the process exits.
package struct ContainerCgroup: Sendable {
    private let unified: String
    /// Version 1 has a hierarchy for each controller.
    private let (memory, cpu, pids): (String, String, String)
    private let freezer: String

    /// - Parameters:
    ///   - namespace: the containerd namespace, see ``SpecInput``.
    ///   - id: the container.
    ///   - root: the mount point of the cgroup hierarchies.
    package init(namespace: String, id: String, root: String = "/sys/fs/cgroup") {
        unified = "\(root)/\(namespace)/\(id)"
        func hierarchy(_ controller: String) -> String { "\(root)/\(controller)/\(namespace)/\(id)" }
        (memory, cpu, pids) = (hierarchy("memory"), hierarchy("cpuacct"), hierarchy("pids"))
        freezer = hierarchy("freezer")
    }

    var hasFreezer: Bool {
        access("\(unified)/cgroup.freeze", F_OK) == 0 || access("\(freezer)/freezer.state", F_OK) == 0
    }

    private var isUnified: Bool { access("\(unified)/cgroup.freeze", F_OK) == 0 }

    /// The file that controls the freezer, and the value that thaws the group.
    var freezerControl: (path: String, thawed: String) {
        isUnified ? ("\(unified)/cgroup.freeze", "0") : ("\(freezer)/freezer.state", "THAWED")
    }

    var isFrozen: Bool { ProcFile.read(freezerControl.path)?.hasPrefix(isUnified ? "1" : "FROZEN") == true }

    /// Freezes or thaws the group's processes, and waits about ten seconds at most for that to take effect.
    func setFrozen(_ isFrozen: Bool) async throws {
        let isUnified = isUnified
        let (control, thawed) = freezerControl
        let value = isFrozen ? (isUnified ? "1" : "FROZEN") : thawed
        // Short attempts get past a stuck execve(2). Long ones give a process in a slow disk write the time to finish it.
        for polls in [10, 10, 10, 100] + Array(repeating: 10, count: 45) + [500] {
            try await Self.write(value, to: control)
            for _ in 0..<polls {
                guard let state = ProcFile.read(isUnified ? "\(unified)/cgroup.events" : control) else { return }
                if state.contains(isUnified ? "frozen \(value)" : value) { return }
                try await Task.sleep(for: .milliseconds(10))
            }
            // In execve(2), a thread waits for its siblings to exit. Version 1 can freeze them first, and then never finishes.
            if !isUnified { try await Self.write(thawed, to: control) }
        }
        throw StellarError(.failedPrecondition, "timed out waiting for \(control)")
    }

    /// Ends a freeze. Does nothing if the group is not frozen, or is gone.
    package func thaw() async throws {
        if hasFreezer { try await setFrozen(false) }
    }

    static func write(_ value: String, to control: String) async throws {
        // systemd can make the daemon's own view of the cgroups read-only.
        try await blocking(evenIfCancelled: true) {
            try HostMounts.run {
                let file = open(control, O_WRONLY | O_CLOEXEC)
                guard file >= 0 else { throw Disk.failure("open", control) }
                defer { close(file) }
                guard Glibc.write(file, value, value.utf8.count) >= 0 else {
                    throw Disk.failure("write", control)
                }
            }
        }
    }

    /// Returns the current usage, or nil if the cgroup does not exist.
    package func usage() -> ContainerUsage? {
        if let stat = ProcFile.read("\(unified)/cpu.stat") {
            let held = Self.number(in: "\(unified)/memory.current") ?? 0
            let files = ProcFile.read("\(unified)/memory.stat").flatMap { Self.field("inactive_file", in: $0) } ?? 0
            return ContainerUsage(
                cpu: (Self.field("usage_usec", in: stat) ?? 0) &* 1000,
                memory: held - min(files, held),
                memoryLimit: Self.number(in: "\(unified)/memory.max"),
                processes: Self.number(in: "\(unified)/pids.current") ?? 0
            )
        }
        guard let time = Self.number(in: "\(cpu)/cpuacct.usage") else { return nil }
        let held = Self.number(in: "\(memory)/memory.usage_in_bytes") ?? 0
        let files = ProcFile.read("\(memory)/memory.stat").flatMap { Self.field("total_inactive_file", in: $0) } ?? 0
        return ContainerUsage(
            cpu: time,
            memory: held - min(files, held),
            // cgroup v1 reports "no limit" as the largest multiple of the page size.
            memoryLimit: Self.number(in: "\(memory)/memory.limit_in_bytes").flatMap { $0 < 1 << 62 ? $0 : nil },
            processes: Self.number(in: "\(pids)/pids.current") ?? 0
        )
    }

    /// The bytes that the kernel overlooks when it chooses a process to kill: files in a tmpfs, and the private memory of
    /// all processes but the largest. Page cache and mapped shared memory, such as a database's buffers, do not count.
    package func overlookedMemory(proc: String = "/proc") -> UInt64 {
        let text = ProcFile.read("\(unified)/memory.stat") ?? ProcFile.read("\(memory)/memory.stat") ?? ""
        func bytes(_ first: String, _ second: String) -> UInt64 {
            Self.field(first, in: text) ?? Self.field(second, in: text) ?? 0
        }
        let sizes = processes().compactMap { process -> UInt64? in
            // The second and third numbers are the resident and the shared pages.
            let words = (ProcFile.read("\(proc)/\(process)/statm") ?? "").split(separator: " ")
            guard words.count > 2, let resident = UInt64(words[1]), let shared = UInt64(words[2]) else { return nil }
            return (resident - min(shared, resident)) * UInt64(getpagesize())
        }
        guard let largest = sizes.max() else { return 0 }
        let anonymous = bytes("total_rss", "anon")
        let files = bytes("total_shmem", "shmem")
        let unmapped: UInt64 = files - min(bytes("total_mapped_file", "file_mapped"), files)
        return anonymous - min(largest, anonymous) + unmapped
    }

    /// The container's limit on processes and threads, if it has too few left to start a command.
    package var reachedProcessLimit: UInt64? {
        let directory = isUnified ? unified : pids
        guard let limit = Self.number(in: "\(directory)/pids.max"),
            let count = Self.number(in: "\(directory)/pids.current")
        else { return nil }
        // runc needs a few threads.
        return count + 8 >= limit
            && ProcFile.read("\(directory)/pids.events").flatMap { Self.field("max", in: $0) } ?? 0 > 0
            ? limit : nil
    }

    /// Whether the container's own memory limit can explain a kill.
    package var hasReachedMemoryLimit: Bool {
        if let events = ProcFile.read("\(unified)/memory.events") { return (Self.field("oom", in: events) ?? 0) > 0 }
        guard let limit = Self.number(in: "\(memory)/memory.limit_in_bytes") else { return false }
        let peak = Self.number(in: "\(memory)/memory.max_usage_in_bytes") ?? 0
        return peak >= limit - limit / 16
    }

    /// Reads a number from a file. Returns nil for `max` or a missing file.
    static func number(in path: String) -> UInt64? {
        ProcFile.read(path).flatMap { UInt64($0.prefix { $0 != "\n" }) }
    }

    /// The value of a line `NAME VALUE`.
    private static func field(_ name: String, in text: String) -> UInt64? {
        // Splitting by `Character` would cost more than reading the file.
        let prefix = "\(name) ".utf8
        for line in text.utf8.split(separator: UInt8(ascii: "\n")) where line.starts(with: prefix) {
            return UInt64(String(decoding: line.dropFirst(prefix.count), as: UTF8.self))
        }
        return nil
    }

    /// The process ids of its processes, in this process's pid namespace.
    package func processes() -> [Int32] {
        let text = ProcFile.read("\(unified)/cgroup.procs") ?? ProcFile.read("\(memory)/cgroup.procs") ?? ""
        return text.split(separator: "\n").compactMap { Int32($0) }
    }

    /// The cgroup's inode number, which changes when the container restarts; nil if there is no group.
    package var inode: UInt64? {
        var status = stat()
        return stat(unified, &status) == 0 || stat(memory, &status) == 0 ? UInt64(status.st_ino) : nil
    }

    /// The number of its processes that the kernel killed because the container or the node ran out of memory.
    ///
    /// The line `oom_kill` of `memory.events` in version 2 (processes of groups below count as well) and of
    /// `memory.oom_control` in version 1 (since Linux 4.13).
    ///
    /// - Returns: nil if there is no group, or no memory accounting.
    package func outOfMemoryKills() -> Int? {
        for file in ["\(unified)/memory.events", "\(memory)/memory.oom_control"] {
            guard let text = ProcFile.read(file) else { continue }
            if let kills = Self.field("oom_kill", in: text) { return Int(clamping: kills) }
        }
        return nil
    }
}
