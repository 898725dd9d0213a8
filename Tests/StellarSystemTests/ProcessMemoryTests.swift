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
}
