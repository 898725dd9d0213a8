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

    /// The resident memory of a process.
    package struct Usage: Sendable {
        /// All pages that no file backs.
        package var heapBytes: Int
        package var fileBytes: Int

        package init(heapBytes: Int, fileBytes: Int) {
            self.heapBytes = heapBytes
            self.fileBytes = fileBytes
        }
    }

    /// Returns unused memory to the kernel from time to time, until cancelled.
    package static func keepTrimming() async {
        var trimmer: MemoryTrimmer = MemoryTrimmer()
        while (try? await Task.sleep(for: MemoryTrimmer.period)) != nil { trim(with: &trimmer) }
    }

    /// Returns the memory that `trimmer` selects. Call it once per ``MemoryTrimmer/period``.
    package static func trim(with trimmer: inout MemoryTrimmer) {
        let trim: MemoryTrimmer.Trim = trimmer.step(usage)
        if trim.heap {
            malloc_trim(0)
            trimmer.recordTrimmedHeap(bytes: usage.heapBytes)
        }
        if trim.code { returnCode() }
    }

    /// Releases all resident pages of code, and those of the binary's constants and relocation tables. The kernel maps a page
    /// again when it is next used (MADV_DONTNEED in madvise(2)).
    package static func returnCode() {
        // Skip this under a debugger, whose breakpoints would be lost.
        let isTraced = !(ProcFile.read("/proc/self/status") ?? "").contains("TracerPid:\t0\n")
        guard !isTraced, let maps = ProcFile.read("/proc/self/maps") else { return }
        for pages in unwrittenPages(in: maps, program: Disk.ownProgram) {
            madvise(UnsafeMutableRawPointer(bitPattern: pages.lowerBound), pages.count, MADV_DONTNEED)
        }
    }

    /// The address ranges that are never written to, so that releasing them loses nothing.
    ///
    /// Of the read-only data, that is only the binary's first segment. The loader has written addresses to the later one, and
    /// may be about to replace the first mapping of a library.
    ///
    /// - Parameter maps: The text of /proc/self/maps (proc_pid_maps(5)).
    package static func unwrittenPages(in maps: String, program: String) -> [Range<UInt>] {
        maps.split(separator: "\n").compactMap { (line: Substring) -> Range<UInt>? in
            let fields: [Substring] = line.split(separator: " ")
            guard fields.count == 6, fields[5].hasPrefix("/") else { return nil }
            let isFirstSegment: Bool = fields[1] == "r--p" && fields[2] == "00000000" && fields[5] == program
            guard fields[1] == "r-xp" || isFirstSegment else { return nil }
            let ends: [UInt] = fields[0].split(separator: "-").compactMap { UInt(String($0), radix: 16) }
            return ends.count == 2 && ends[0] < ends[1] ? ends[0]..<ends[1] : nil
        }
    }

    /// From /proc/self/statm, which counts pages (proc_pid_statm(5)).
    private static var usage: Usage {
        let pages: [Int] = (ProcFile.read("/proc/self/statm") ?? "").split(separator: " ").map { Int($0) ?? 0 }
        guard pages.count > 2 else { return Usage(heapBytes: 0, fileBytes: 0) }
        let pageBytes: Int = sysconf(Int32(_SC_PAGESIZE))
        return Usage(heapBytes: (pages[1] - pages[2]) * pageBytes, fileBytes: pages[2] * pageBytes)
    }
}
