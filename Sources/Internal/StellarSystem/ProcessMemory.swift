import CStellarLinux
import Glibc

/// Reduces the resident memory of this process.
package enum ProcessMemory {
    private static let mappedBytes: Int32 = 128 << 10

    /// Makes glibc return buffers of 128 KiB or more to the kernel as soon as they are freed.
    ///
    /// By default, glibc raises that threshold whenever such a buffer is freed (mallopt(3)). After a flood of large
    /// requests, the daemon would then keep their memory forever.
    package static func returnLargeBuffers() {
        mallopt(M_MMAP_THRESHOLD, mappedBytes)
    }

    /// The minimum growth that justifies the milliseconds that a trim takes.
    private static let worthwhileBytes = 8 << 20

    /// Returns unused memory to the kernel once per period, until cancelled.
    ///
    /// This covers freed small objects, which glibc caches per thread, and code pages that were only needed for startup
    /// or a deploy.
    package static func returnFreed(every period: Duration) async {
        var floor = residentBytes
        // The idle working set of code: the minimum over all periods. Releasing it again would only cause page faults.
        var restingFileBytes = Int.max
        guard (try? await Task.sleep(for: period)) != nil else { return }
        returnCode()
        while (try? await Task.sleep(for: period)) != nil {
            if residentBytes > floor + worthwhileBytes { malloc_trim(0) }
            restingFileBytes = min(restingFileBytes, fileBytes)
            if fileBytes > restingFileBytes + worthwhileBytes { returnCode() }
            floor = residentBytes
        }
    }

    /// Releases all resident code pages. The kernel reloads a page from the binary when it is next executed
    /// (MADV_DONTNEED in madvise(2)).
    package static func returnCode() {
        // Skip this under a debugger, whose breakpoints would be lost.
        let isTraced = !(ProcFile.read("/proc/self/status") ?? "").contains("TracerPid:\t0\n")
        guard !isTraced, let maps = ProcFile.read("/proc/self/maps") else { return }
        for line in maps.split(separator: "\n") {
            let fields = line.split(separator: " ")
            // Code is never written to, so nothing is lost.
            guard fields.count == 6, fields[1] == "r-xp", fields[5].hasPrefix("/") else { continue }
            let ends = fields[0].split(separator: "-").compactMap { UInt(String($0), radix: 16) }
            guard ends.count == 2 else { continue }
            madvise(UnsafeMutableRawPointer(bitPattern: ends[0]), Int(ends[1] - ends[0]), MADV_DONTNEED)
        }
    }

    private static var residentBytes: Int { bytes(ofField: 1) }
    private static var fileBytes: Int { bytes(ofField: 2) }

    /// Reads a field of /proc/self/statm and converts it from pages to bytes (proc_pid_statm(5)).
    private static func bytes(ofField index: Int) -> Int {
        let fields = (ProcFile.read("/proc/self/statm") ?? "").split(separator: " ")
        return fields.count > index ? (Int(fields[index]) ?? 0) * Int(sysconf(Int32(_SC_PAGESIZE))) : 0
    }
}
