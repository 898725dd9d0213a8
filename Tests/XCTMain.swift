import Testing

/// The entry point of the test binary. SwiftPM uses a file with this name instead of generating one, which would require
/// the index store (see `swift_build` in `scripts/lib.sh`).
@main
enum TestMain {
    static func main() async {
        // `swift test` also runs the binary once for XCTest, which has no tests here.
        guard CommandLine.arguments.contains("swift-testing") else { return }
        await __swiftPMEntryPoint() as Never
    }
}
