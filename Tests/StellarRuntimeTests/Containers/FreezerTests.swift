import Glibc
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarRuntime

@Suite(.requires(.root), .timeLimit(.minutes(5)))
struct FreezerTests {
    /// Calls execve(2) in a loop while it has other threads, as runc does once for each command that it starts.
    private static let program = """
        #include <pthread.h>
        #include <unistd.h>
        void *idle(void *unused) { for (;;) usleep(100); }
        int main(int count, char **arguments) {
            pthread_t thread;
            for (int i = 0; i < 6; i++) pthread_create(&thread, 0, idle, 0);
            execv(arguments[0], arguments);
        }
        """

    /// This process never thaws the group, like a daemon that hangs.
    @Test func theWatchdogThawsAtTheDeadline() async throws {
        let id = "stellar-watchdog-\(uniqueName())"
        let hierarchy = access("/sys/fs/cgroup/freezer", F_OK) == 0 ? "/sys/fs/cgroup/freezer" : "/sys/fs/cgroup"
        try #require(mkdir("\(hierarchy)/\(id)", 0o755) == 0)
        defer { rmdir("\(hierarchy)/\(id)") }
        let group = ContainerCgroup(namespace: ".", id: id)
        let patient = try FreezeWatchdog(for: group)
        try await patient.freeze(for: .seconds(300))
        await patient.dismiss()
        #expect(group.isFrozen)
        let watchdog = try FreezeWatchdog(for: group)
        try await watchdog.freeze(for: .milliseconds(200))
        try await eventually("the group is thawed") { group.isFrozen ? nil : true }
        await watchdog.dismiss()
    }

    /// With cgroup v1, about one in five single attempts to freeze this program never finishes.
    @Test func aProcessInTheMiddleOfExecIsFrozen() async throws {
        try await TemporaryDirectory.with { directory in
            try TemporaryDirectory.write(Self.program.utf8, to: "\(directory)/loop.c")
            try await ChildProcess.check("clang", ["-pthread", "-o", "\(directory)/loop", "\(directory)/loop.c"])
            let id = "stellar-test-\(uniqueName())"
            let hierarchy = access("/sys/fs/cgroup/freezer", F_OK) == 0 ? "/sys/fs/cgroup/freezer" : "/sys/fs/cgroup"
            try #require(mkdir("\(hierarchy)/\(id)", 0o755) == 0)
            defer { rmdir("\(hierarchy)/\(id)") }
            let script = "echo $$ > \(hierarchy)/\(id)/cgroup.procs; echo $$ > \(directory)/pid; exec \(directory)/loop"
            async let process = ChildProcess.run("sh", ["-c", script])
            let pid = try await eventually("the program runs") {
                ProcFile.read("\(directory)/pid").flatMap { Int32($0.dropLast()) }
            }
            let group = ContainerCgroup(namespace: ".", id: id)
            var failure: (any Error)?
            for _ in 0..<50 where failure == nil {
                do { try await group.setFrozen(true) } catch { failure = error }
                try await group.setFrozen(false)
            }
            kill(pid, SIGKILL)
            _ = try await process
            #expect(failure == nil)
        }
    }
}
