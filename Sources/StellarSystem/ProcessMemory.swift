import CStellarLinux
import Glibc

/// The memory of this process.
public enum ProcessMemory {
    private static let mappedBytes: Int32 = 128 << 10

    /// Makes buffers of 128 KiB and more go back to the kernel as soon as they are freed.
    ///
    /// By default glibc raises that threshold with each such buffer (mallopt(3)): after a flood of large requests, which the
    /// limits of the API end, the daemon would keep their memory for ever.
    public static func returnLargeBuffers() {
        mallopt(M_MMAP_THRESHOLD, mappedBytes)
    }

    /// Worth the milliseconds that a trim takes.
    private static let worthwhileBytes = 8 << 20

    /// Returns unused memory to the kernel once per period, until cancelled.
    ///
    /// That is the memory of freed small objects, which glibc keeps for each thread, and the pages of code that only startup or
    /// a deploy needed.
    public static func returnFreed(every period: Duration) async {
        var floor = residentBytes
        // The code that the process uses at rest, the least that any period has needed. Releasing that code again
        // would only cause page faults.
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

    /// Gives back the memory of all code. The kernel reads a page from the program's file again when its code is called
    /// (MADV_DONTNEED in madvise(2)).
    package static func returnCode() {
        // A debugger's breakpoints would be gone, too.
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

    /// A number of /proc/self/statm, which counts pages (proc_pid_statm(5)).
    private static func bytes(ofField index: Int) -> Int {
        let fields = (ProcFile.read("/proc/self/statm") ?? "").split(separator: " ")
        return fields.count > index ? (Int(fields[index]) ?? 0) * Int(sysconf(Int32(_SC_PAGESIZE))) : 0
    }
}
