import Testing

@testable import StellarSystem

struct DiskRoomTests {
    @Test func inodesCountLikeBytes() {
        var room = DiskRoom(totalBytes: 4 << 30, freeBytes: 2 << 30)
        #expect(room.freePercent == 50 && !room.isFull)
        room.totalInodes = 100_000
        #expect(room.freePercent == 0 && room.isFull)
        #expect(room.isTight(forLayers: 0))
    }
}
