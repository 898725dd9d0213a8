import StellarStore
import StellarSystem
import StellarTestKit
import Testing

struct DiskReserveTests {
    @Test(.requires(.root)) func aSecondDiskGetsItsOwnReserve() async throws {
        try await TemporaryDirectory.with { directory in
            try await MemoryDisk.with(at: "\(directory)/disk", kibibytes: 8192) { disk in
                let reserve = DiskReserve(in: directory)
                reserve.extend(to: disk.path)
                reserve.fill()
                try disk.fill()
                try await reserve.spending { try TemporaryDirectory.write("data".utf8, to: "\(disk.path)/file") }
                // A writer that was no longer paused has taken the released space.
                try await reserve.spending {
                    try disk.fill()
                    try await reserve.retryingIfFull { try Disk.replace("\(disk.path)/other", with: "data") }
                }
            }
        }
    }

    @Test(.requires(.root)) func aWriteSucceedsAlthoughAnotherProcessTakesTheReleasedSpace() async throws {
        try await TemporaryDirectory.with { directory in
            try await MemoryDisk.with(at: "\(directory)/disk", kibibytes: 8192) { disk in
                let reserve = DiskReserve(in: disk.path)
                reserve.fill()
                let database = try await Database.open(path: "\(disk.path)/stellar.db")
                await database.use(reserve)
                let write: @Sendable () async throws -> Void = {
                    try await database.write { try Journal($0).begin(.init(subject: "web", operation: "remove")) }
                }
                try disk.fill()
                await #expect(throws: StorageError.self) { try await write() }
                try await reserve.spending {
                    try disk.fill()
                    try await write()
                }
                await database.close()
            }
        }
    }
}
