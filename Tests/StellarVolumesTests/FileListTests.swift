import Glibc
import StellarTestKit
import Testing

@testable import StellarVolumes

@Suite struct FileListTests {
    @Test(arguments: [("17.0000000420:5", 42), ("17.9999999990:5", 999_999_999), ("17.0000000000:5", 0)])
    func aChangeTimeKeepsItsNanoseconds(text: String, nanoseconds: Int) {
        let time = FileList.time(ArraySlice(text.utf8))
        #expect(time.tv_sec == 17 && time.tv_nsec == nanoseconds)
        #expect(time.settlingTime == .zero)
    }

    @Test(.requires(.root)) func onlyLargeFilesMakeATransferWaitLong() async throws {
        try await TemporaryDirectory.with { directory in
            try await ChildProcess.check("sh", ["-ec", "echo row > \(directory)/small"])
            var status = stat()
            try #require(stat("\(directory)/small", &status) == 0)
            let small = try await FileList(of: directory, isChanging: false)
            #expect(small.newestLargeChange == nil)
            #expect(small.settlingTime <= .milliseconds(status.st_ctim.tv_nsec == 0 ? 1100 : 100))

            try await ChildProcess.check(
                "sh",
                ["-ec", "head -c 2M /dev/urandom > \(directory)/large; sync \(directory)/large"]
            )
            let large = try await FileList(of: directory, isChanging: false)
            #expect(large.newestLargeChange != nil)
        }
    }
}
