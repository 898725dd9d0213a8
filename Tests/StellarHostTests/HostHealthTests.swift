import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarHost

@Suite struct HostHealthTests {
    /// Returns the total, free and used bytes.
    private func memory(meminfo text: String) async throws -> [Int64] {
        try await TemporaryDirectory.with { root in
            try TemporaryDirectory.write(text.utf8, to: "\(root)/meminfo")
            let health = HostHealth.now(meminfo: "\(root)/meminfo")
            return [health.memoryTotal, health.memoryFree, health.memoryUsed]
        }
    }

    @Test(arguments: ["", "\n\n", "MemTotal:", "MemTotal: many kB\nMemFree:\n", "MemTotal 12 kB"])
    func missingValuesAreZero(_ text: String) async throws {
        try await expectEqual(memory(meminfo: text), [0, 0, 0])
    }

    @Test func meminfoIsParsedInAnyOrder() async throws {
        let text = "Hugepagesize: 2048 kB\nMemAvailable:   3 kB\n\nx\nMemFree: 2 kB\nMemTotal:       4 kB"
        try await expectEqual(memory(meminfo: text), [4096, 2048, 1024])
    }

    @Test func thisHostHasMemory() {
        let health = HostHealth.now()
        #expect(health.memoryTotal > 0 && health.cpus > 0 && health.systemName == "Linux")
        #expect((0...health.memoryTotal).contains(health.memoryUsed))
    }
}
