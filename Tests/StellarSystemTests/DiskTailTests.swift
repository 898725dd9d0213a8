import StellarSystem
import StellarTestKit
import Testing

struct DiskTailTests {
    @Test func needsOnlyTheMemoryForWhatItReturns() async throws {
        try await TemporaryDirectory.with { directory in
            try TemporaryDirectory.write([1, 2, 3], to: "\(directory)/file")
            try expectEqual(Disk.tail("\(directory)/file", bytes: .max), [1, 2, 3])
            try expectEqual(Disk.tail("\(directory)/file", bytes: 2), [2, 3])
            try expectEmpty(Disk.tail("\(directory)/none", bytes: 2))
        }
    }
}
