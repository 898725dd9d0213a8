import Glibc
import StellarTestKit
import Testing

/// A crashed daemon leaves a stack trace with function names in its log.
@Suite(.tags(.full), .requires(.root, .netns), .timeLimit(.minutes(10)))
struct CrashReportTests {
    @Test(arguments: [SIGSEGV, SIGILL])
    func crashIsLoggedAndFailsTheTestThatCausedIt(signal: Int32) async throws {
        await #expect(throws: DaemonCrash.self) {
            try await StellarCluster.with(1) { cluster in
                let node = cluster.nodes[0]
                try await node.start()
                let daemon = try #require(node.daemon)
                // Linux delivers a signal to the thread whose id it was sent to, so the stack is known.
                let threads = try await ChildProcess.check("ps", ["-L", "-o", "tid,comm", "\(daemon.pid)"])
                let eventLoop = try #require(threads.split(separator: "\n").first { $0.contains("NIO-") }, "\(threads)")
                kill(try #require(Int32(eventLoop.split(separator: " ")[0])), signal)
                let status = try await eventually("the daemon exits") { () -> Int32? in
                    // A debug build uses Swift's backtracer, which returns and relies on the fault happening again.
                    if node.logged().contains("Backtrace took") { daemon.signal(signal) }
                    return daemon.status
                }
                #expect(status != 0)
                // AddressSanitizer writes its own report, with mangled names.
                let log = node.logged()
                let name = log.contains("AddressSanitizer") ? "SelectableEventLoopC3run" : "SelectableEventLoop.run()"
                #expect(log.contains(name))
            }
        }
    }
}
