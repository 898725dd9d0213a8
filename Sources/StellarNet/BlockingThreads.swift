import NIOPosix
import StellarSystem

/// Threads for calls that block in the kernel: namespaces, mounts, netlink, small files under `/proc` and `/run`.
///
/// Swift's cooperative pool has one thread per core, so a thread that blocks in the kernel delays every task.
enum BlockingThreads {
    /// Namespace operations serialize on a kernel lock, so more threads would not help.
    private static let count = 4

    private static let pool: NIOThreadPool = {
        let pool = NIOThreadPool(numberOfThreads: count)
        pool.start()
        return pool
    }()

    /// Runs `body` on one of the threads and rethrows its error, converting ``SystemCallError`` to `StellarError`.
    static func run<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result {
        do {
            return try await pool.runIfActive(body)
        } catch let error as SystemCallError {
            throw error.stellarError
        } catch let error as FileReplacement.Failure {
            throw SystemCallError(error.code, "\(error.operation) \(error.path)").stellarError
        }
    }
}
