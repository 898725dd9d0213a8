import Glibc
import StellarCore
import StellarSystem
import Testing

@testable import StellarVolumes

struct FileErrorTests {
    @Test(arguments: [ENOSPC, EDQUOT, EACCES]) func aFullDiskHasOneCode(number: Int32) {
        let expected: StellarError.Code = number == EACCES ? .failedPrecondition : .resourceExhausted
        errno = number
        let error = Disk.failure("write", "/data")
        #expect(error.code == expected)
    }

    @Test func theTextOfAnErrorDoesNotDecideItsCode() async {
        // This file system reports no size, so it is never short of room.
        let folders = VolumeFolders(directory: "/proc/volumes")
        let error = await #expect(throws: StellarError.self) {
            try await folders.withRoom(for: 0, describedAs: "a volume") { () throws -> Void in
                throw StellarError(errno: EACCES, "cannot read no space left on device.txt")
            }
        }
        #expect(error?.code == .failedPrecondition)
    }
}
