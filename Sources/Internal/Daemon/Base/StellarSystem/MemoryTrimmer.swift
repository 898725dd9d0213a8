/// Decides when a long-running process returns unused memory to the kernel.
///
/// This covers freed small objects, which glibc caches per thread, and code pages that were only needed for startup or a deploy.
package struct MemoryTrimmer: Sendable {
    /// The time between two calls of ``step(_:)``.
    package static let period: Duration = .seconds(10)
    /// The minimum growth that justifies the milliseconds that a trim takes.
    private static let worthwhileBytes: Int = 8 << 20

    /// The kinds of memory to return to the kernel.
    package struct Trim: Hashable, Sendable {
        package var heap: Bool
        package var code: Bool
    }

    private var periods: Int = 0
    private var lastHeapBytes: Int = 0
    /// The idle working set of code: the minimum over all periods. Releasing it again would only cause page faults.
    private var restingFileBytes: Int = .max

    package init() {}

    /// - Parameter usage: The memory of the process at the end of a period.
    package mutating func step(_ usage: ProcessMemory.Usage) -> Trim {
        periods += 1
        // A process that has been busy since its start has not shown its idle size yet. So it also trims after 1, 2, 4, 8…
        // periods, whatever its size.
        let isScheduled: Bool = periods.nonzeroBitCount == 1
        restingFileBytes = min(restingFileBytes, usage.fileBytes)
        defer { lastHeapBytes = usage.heapBytes }
        return Trim(
            heap: isScheduled || usage.heapBytes - lastHeapBytes > Self.worthwhileBytes,
            code: isScheduled || usage.fileBytes - restingFileBytes > Self.worthwhileBytes
        )
    }

    /// Records the size of the heap after a trim, from which the next period's growth counts.
    package mutating func recordTrimmedHeap(bytes: Int) { lastHeapBytes = bytes }
}
