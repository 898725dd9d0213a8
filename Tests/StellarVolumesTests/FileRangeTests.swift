import CStellarLinux
import Glibc
import Testing

struct FileRangeTests {
    /// A container can create such a sparse file on XFS, btrfs and ZFS.
    @Test func copiesDataNearTheLargestOffset() throws {
        let source = CStellar_memory_file([UInt8](), 0)
        let target = CStellar_memory_file([UInt8](), 0)
        defer { for file in [source, target] { close(file) } }
        let start = Int.max - 8191
        let written = pwrite(source, "x", 1, start)
        try #require(written == 1)
        #expect(CStellar_update_range(source, target, start, start + 4096) == 0)
        var byte: UInt8 = 0
        _ = pread(target, &byte, 1, start)
        #expect(byte == UInt8(ascii: "x"))
    }
}
