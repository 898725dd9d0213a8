import Glibc

/// The targets whose tests run only if a filter selects them.
private let longTests = #"^(IntegrationTests|SimulationTests|GossipPeerTests)\."#

/// Gives plain `swift test` the project's defaults, by starting the test binary again with more options.
///
/// Swift Testing reads its options only from the command line, and SwiftPM skips it in a package that has its own entry point.
/// So this runs before `main`: glibc calls each function in `.init_array` with the program's arguments.
@used @section(".init_array")
let applyTestDefaults: @convention(c) (CInt, UnsafePointer<UnsafePointer<CChar>>) -> Void = restartWithDefaults

private func restartWithDefaults(count: CInt, words: UnsafePointer<UnsafePointer<CChar>>) {
    let arguments = UnsafeBufferPointer(start: words, count: Int(count)).map { String(cString: $0) }
    guard arguments.contains("swift-testing"), !arguments.contains("--list-tests") else { return }
    guard !arguments.contains(longTests) else {
        atexit {
            print("These were the unit tests. For the simulations and the tests that need root, run as root: make test")
        }
        return
    }
    var defaults: [String] = []
    // Tests have real timers, which expire if thousands of tests share the cores.
    if !arguments.contains("--no-parallel"), !arguments.contains("--parallel") { defaults.append("--no-parallel") }
    if !arguments.contains(where: { $0.hasPrefix("--filter") }) { defaults += ["--skip", longTests] }
    guard !defaults.isEmpty else { return }
    execv(arguments[0], (arguments + defaults).map { strdup($0) } + [nil])
    perror(arguments[0])
    exit(EXIT_FAILURE)
}
