import StellarInvariants
import Testing

struct InvariantTests {
    /// In a release build, this fails unless the test runner has turned the checks on.
    @Test func aBrokenInvariantStopsTheProcessInTests() async {
        invariant(true)
        await #expect(processExitsWith: .failure) { invariantFailure("planted") }
    }
}
