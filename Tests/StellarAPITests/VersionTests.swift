import Glibc
import StellarAPI
import Testing

@Suite struct VersionTests {
    /// `make` sets this for both the build and the tests.
    private static let commit = getenv("STELLAR_COMMIT").map { String(cString: $0) } ?? ""

    @Test(.enabled(if: !commit.isEmpty)) func versionIncludesCommit() {
        #expect(StellarVersion.description == "\(StellarVersion.current) (\(Self.commit))")
    }
}
