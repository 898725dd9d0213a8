import Testing

@testable import StellarSystem

struct DiskRoomTests {
    @Test(arguments: [1, 20, 100, 4000] as [UInt64]) func thresholdsAreReachedInOrder(gibibytes: UInt64) {
        let total = gibibytes << 30
        for free in sequence(first: total, next: { $0 > 0 ? $0 / 20 * 19 : nil }) {
            let room = DiskRoom(totalBytes: total, freeBytes: free)
            let refusesVolumes: Bool = room.available == 0
            let refusesImages: Bool = free < room.imageReserve
            let keepsAlert: Bool = room.freePercent < DiskRoom.alertPercent(isFiring: true)
            let alerts: Bool = room.freePercent < DiskRoom.alertPercent(isFiring: false)
            let orders: [[Bool]] = [
                [room.isOverHalfFull, room.isUnderPressure, room.isTight(forLayers: 0), refusesVolumes, room.isLow],
                [room.isUnderPressure, keepsAlert, alerts, room.isLow, refusesImages, room.isFull],
                [!room.hasRoomForBackupCache, refusesImages],
            ]
            for order in orders {
                let skipsAThreshold = order.drop(while: { $0 }).contains(true)
                #expect(!skipsAThreshold, "\(free) bytes free: \(order)")
            }
        }
        let afterCapture = DiskRoom(totalBytes: total, freeBytes: total).captureReserve.bytes
        #expect(!DiskRoom(totalBytes: total, freeBytes: afterCapture).isLow)
    }

    @Test func inodesCountLikeBytes() {
        var room = DiskRoom(totalBytes: 4 << 30, freeBytes: 2 << 30)
        #expect(room.freePercent == 50 && !room.isFull)
        room.totalInodes = 100_000
        #expect(room.freePercent == 0 && room.isFull)
        #expect(room.isTight(forLayers: 0))
    }
}
