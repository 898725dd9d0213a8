package import NIOCore
import NIOPosix

/// Runs a process's tasks and its event loop on the main thread.
///
/// This speeds up short-lived command-line tools. Otherwise Swift's executor would start two threads and NIO a third,
/// and every response would incur a context switch.
package enum MainThread {
    /// The event loop that ``run(_:)`` started on the main thread, or nil on a thread without an event loop.
    package static var eventLoop: (any EventLoop)? { MultiThreadedEventLoopGroup.currentEventLoop }

    /// Runs `body`, which must exit the process.
    package static func run(_ body: @escaping @Sendable () async -> Never) {
        MultiThreadedEventLoopGroup.withCurrentThreadAsEventLoop { loop in
            Task(executorPreference: EventLoopExecutor(loop: loop)) { await body() }
        }
    }
}

/// A task executor that runs jobs on an event loop.
private final class EventLoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    init(loop: any EventLoop) {
        self.loop = loop
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
