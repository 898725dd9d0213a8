import Testing

@testable import StellarHost

struct FolderPatchPermitTests {
    @Test func onlyAFewPatchesAreReceivedAtATime() {
        var permits = (0..<20).compactMap { _ in FolderPatchPermit.take() }
        #expect(permits.count == FolderPatchPermit.maximumCount)
        permits.removeLast()
        permits += (0..<20).compactMap { _ in FolderPatchPermit.take() }
        #expect(permits.count == FolderPatchPermit.maximumCount)
    }
}
