import StellarSystem
import Testing

/// Tests that the process returns memory to the kernel.
@Suite struct ProcessMemoryTests {
    /// In KiB, from /proc/self/smaps (proc_pid_smaps(5)).
    private func residentCode() throws -> Int {
        var (isCode, sum) = (false, 0)
        for line in try #require(ProcFile.read("/proc/self/smaps")).split(separator: "\n") {
            let fields = line.split(separator: " ")
            if fields.count > 1, fields[1].count == 4, fields[0].contains("-") { isCode = fields[1] == "r-xp" }
            if isCode, fields[0] == "Rss:" { sum += Int(fields[1]) ?? 0 }
        }
        return sum
    }

    @Test func releasesUnusedCodePages() throws {
        let before = try residentCode()
        ProcessMemory.returnCode()
        let after = try residentCode()
        #expect(after < before, "\(before) KiB, then \(after) KiB")
    }

    @Test func releasesOnlyPagesThatAreNeverWritten() {
        let maps = """
            1000-2000 r--p 00000000 fe:00 7 /usr/bin/stellar
            2000-4000 r-xp 00001000 fe:00 7 /usr/bin/stellar
            4000-5000 r--p 00003000 fe:00 7 /usr/bin/stellar
            5000-6000 rw-p 00004000 fe:00 7 /usr/bin/stellar
            6000-7000 r--p 00000000 fe:00 8 /usr/lib/libcurl.so.4
            7000-8000 r-xp 00001000 fe:00 8 /usr/lib/libcurl.so.4
            8000-9000 r-xp 00000000 00:00 0 [vdso]
            9000-a000 r--p 00000000 00:00 0
            """
        let pages = ProcessMemory.unwrittenPages(in: maps, program: "/usr/bin/stellar")
        #expect(pages == [0x1000..<0x2000, 0x2000..<0x4000, 0x7000..<0x8000])
    }

    /// The numbers of the periods after which code and heap are trimmed, for the megabytes of both in each period.
    private func trims(_ megabytes: [Int]) -> (code: [Int], heap: [Int]) {
        var trimmer = MemoryTrimmer()
        let trims = megabytes.map { trimmer.step(ProcessMemory.Usage(heapBytes: $0 << 20, fileBytes: $0 << 20)) }
        return (
            trims.indices.filter { trims[$0].code }.map { $0 + 1 },
            trims.indices.filter { trims[$0].heap }.map { $0 + 1 }
        )
    }

    @Test func processThatStartsBusyIsTrimmedAgainButEverMoreRarely() {
        let (code, heap) = trims(Array(repeating: 30, count: 40))
        #expect(code == [1, 2, 4, 8, 16, 32] && heap == code)
    }

    @Test func burstThatSpansPeriodsIsTrimmedInEach() {
        var trimmer = MemoryTrimmer()
        for _ in 1...4 { _ = trimmer.step(ProcessMemory.Usage(heapBytes: 30 << 20, fileBytes: 0)) }
        for _ in 5...7 {
            let trim = trimmer.step(ProcessMemory.Usage(heapBytes: 100 << 20, fileBytes: 0))
            #expect(trim.heap)
            trimmer.recordTrimmedHeap(bytes: 35 << 20)
        }
    }

    @Test func growthIsTrimmedInTheSamePeriod() {
        let (code, heap) = trims([30, 5, 5, 5, 9, 30, 5])
        #expect(code == [1, 2, 4, 6] && heap == code)
    }
}
