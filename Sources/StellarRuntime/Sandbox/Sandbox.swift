import CStellarLinux
import Glibc
package import NIOCore
import StellarCore
import StellarSystem

/// Returns the next bytes of a stream, or nil at its end.
package typealias ByteSource = @Sendable () async throws -> ByteBuffer?
package typealias ByteSink = @Sendable (ByteBuffer) async throws -> Void

/// Runs a program that walks a volume, such as rsync or tar, under bubblewrap (bwrap(1)).
///
/// A container can replace a directory with a symbolic link while the program reads it. So the program sees only the given
/// paths and the system's programs and libraries. It has no `/proc` and no network, and cannot see other processes.
package struct Sandbox: Sendable {
    /// Replaces the defaults for a program that needs more than its paths, such as the network.
    package struct Launch: Sendable {
        /// Shell commands that run before the sandbox starts, and limit its memory.
        var setup: String
        /// Options of bwrap(1).
        var options: [String]
        var command: [String]
        var environment: [String: String]

        package init(setup: String, options: [String], command: [String], environment: [String: String]) {
            self.setup = setup
            self.options = options
            self.command = command
            self.environment = environment
        }
    }

    /// The paths that the program may change.
    var writable: [String]
    /// The paths that it may only read. They can be inside writable ones.
    var readable: [String]
    var launch: Launch?
    /// Whether the program may read and set all attributes of files.
    var hasCapabilities: Bool
    /// The size to which a file may grow, in bytes.
    var maximumFileSize: Int64?
    /// How much to lower the program's CPU priority, as for nice(1).
    var niceness: Int

    /// The address space of each process, in bytes: a quarter of the node's memory, and at least 256 MiB.
    package static let memoryLimit = max(sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE)) / 4, 256 << 20)

    /// bwrap has less than 100 kB.
    private static let maximumLauncherSize = 16 << 20
    private static let systemPaths = ["/bin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64"]
    /// These preserve all attributes of files. SYS_ADMIN is for extended attributes such as overlayfs's `trusted.*`.
    private static let capabilities = ["CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "MKNOD", "SETFCAP", "SYS_ADMIN"]

    package init(
        writable: [String] = [],
        readable: [String] = [],
        launch: Launch? = nil,
        hasCapabilities: Bool = true,
        maximumFileSize: Int64? = nil,
        niceness: Int = 0
    ) {
        self.writable = writable
        self.readable = readable
        self.launch = launch
        self.hasCapabilities = hasCapabilities
        self.maximumFileSize = maximumFileSize
        self.niceness = niceness
    }

    /// Runs a program until it exits.
    ///
    /// - Parameters:
    ///   - pipes: its standard input and output.
    ///   - channel: a second pair of pipes, as its descriptors 5 (input) and 6 (output).
    package func run(
        _ name: String,
        _ arguments: [String],
        pipes: HostProgram.Pipes? = nil,
        channel: HostProgram.Pipes? = nil
    ) async throws -> HostProgram.End {
        defer { for pair in [pipes, channel] { pair?.processExited() } }
        let filter = CStellar_memory_file([UInt8](), 0)
        defer { close(filter) }
        guard SystemCallFilter.sandbox.export(to: filter) == 0 else {
            throw StellarError(.failedPrecondition, "cannot create the system call filter for \(name)")
        }
        // Without /proc, rsync cannot correct the mode of a device or socket, so it must create them with the right one.
        var script = name == "rsync" ? "umask 0; " : ""
        // If the node runs out of memory, the kernel should end this program before any container.
        script += "echo 1000 >/proc/self/oom_score_adj; "
        if let maximumFileSize { script += "ulimit -c 0 && ulimit -f \(maximumFileSize / 512 + 1) && " }
        script += (launch?.setup ?? "ulimit -v \(Self.memoryLimit >> 10)") + " && exec \"$@\""
        script += " 7<\(ShimPipe.path(filter))"
        if let pipes { script += " <\(pipes.input.path) >\(pipes.output.path)" }
        if let channel { script += " 5<\(channel.input.path) 6>\(channel.output.path)" }
        // Ubuntu's AppArmor profile for /usr/bin/bwrap denies its children all capabilities, even as root. It does not apply
        // to a copy, and one in memory is always current and never within another user's reach.
        let original = try HostProgram.path(of: "bwrap")
        let bytes = try Disk.tail(original, bytes: Self.maximumLauncherSize)
        let copy = CStellar_memory_file(bytes, bytes.count)
        defer { close(copy) }
        let program = access(ShimPipe.path(copy), X_OK) == 0 ? ShimPipe.path(copy) : original
        let nice: [String] = niceness == 0 ? [] : [try HostProgram.path(of: "nice"), "-n", "\(niceness)"]
        let launcher: [String] = nice + ["/bin/sh", "-c", script, "sh", program, "--seccomp", "7"]
        let command = launcher + options + (try launch?.command ?? [HostProgram.path(of: name)]) + arguments
        let end = try await HostProgram.run(name, command: command, input: [], environment: launch?.environment ?? [:])
        // bwrap fails with status 1, which for tar would only mean that a file has changed.
        guard !end.reason.hasPrefix("\(name): bwrap: ") || end.status != 1 else {
            throw StellarError(.failedPrecondition, "cannot start \(end.reason)")
        }
        guard end.status <= 128 || end.status == 255 else {
            throw StellarError(.failedPrecondition, "\(name) got signal \(end.status - 128)")
        }
        return end
    }

    /// Runs a program, and passes its output to `body` as it arrives.
    package func read(
        _ name: String,
        _ arguments: [String],
        _ body: (ByteBuffer) async throws -> Void
    ) async throws -> HostProgram.End {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = run(name, arguments, pipes: pipes)
        while let bytes = try await pipes.output.next() { try await body(bytes) }
        return try await end
    }

    /// Runs a program that talks to another machine. If `input` fails, the program sees its end and reports the error.
    ///
    /// - Parameter usesChannel: Whether it talks through its descriptors 5 and 6, instead of its standard streams.
    package func relay(
        _ name: String,
        _ arguments: [String],
        usesChannel: Bool = false,
        input: @escaping ByteSource,
        output: (ByteBuffer) async throws -> Void
    ) async throws -> HostProgram.End {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = run(name, arguments, pipes: usesChannel ? nil : pipes, channel: usesChannel ? pipes : nil)
        async let _ = try? pipes.feed(input)
        while let bytes = try await pipes.output.next() { try await output(bytes) }
        return try await end
    }

    private var options: [String] {
        var options = ["--unshare-pid", "--unshare-ipc", "--unshare-uts", "--cap-drop", "ALL"]
        if getuid() == 0, hasCapabilities { options += Self.capabilities.flatMap { ["--cap-add", "CAP_\($0)"] } }
        options += Self.systemPaths.flatMap { ["--ro-bind-try", $0, $0] }
        options += writable.flatMap { ["--bind", $0, $0] }
        options += readable.flatMap { ["--ro-bind", $0, $0] }
        options += launch?.options ?? ["--unshare-net"]
        return options + ["--dev-bind", "/dev/null", "/dev/null", "--remount-ro", "/", "--chdir", "/", "--"]
    }
}

extension Sandbox {
    /// Checks that a program in the sandbox can handle the files of another user, as it must for a database's volume.
    ///
    /// - Returns: Why it cannot; nil if it can.
    package static func failure() async -> String? {
        let command = ["/bin/sh", "-ec", "cd /tmp; mkdir -m 700 d; chown 999:999 d; touch d/f; rm -r d"]
        let launch = Launch(setup: "true", options: ["--tmpfs", "/tmp"], command: command, environment: [:])
        do {
            let end = try await Sandbox(launch: launch).run("sh", [])
            return end.status == 0 ? nil : end.reason
        } catch {
            return (error as? StellarError)?.message ?? "\(error)"
        }
    }

    /// Deletes directories of any depth, even if the calling task is cancelled.
    package static func remove(_ paths: [String], describedAs name: String) async throws {
        func isRemoved(_ path: String) -> Bool { Glibc.remove(path) == 0 || errno == ENOENT }
        var firstError: (any Error)?
        for path in paths where !isRemoved(path) {
            do {
                var status = stat()
                guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else {
                    throw Disk.failure("delete", path)
                }
                // In the sandbox the directory is a mount point, so only its contents can be deleted there.
                let arguments = [path, "-xdev", "-ignore_readdir_race", "-mindepth", "1", "-delete"]
                let end = try await shielded { try await Sandbox(writable: [path]).run("find", arguments) }
                guard end.status == 0 else {
                    throw StellarError(.failedPrecondition, "cannot delete \(name): \(end.reason)")
                }
                guard isRemoved(path) else { throw Disk.failure("delete", path) }
            } catch {
                // Another task may have deleted it meanwhile.
                if !isRemoved(path) { firstError = firstError ?? error }
            }
        }
        if let firstError { throw firstError }
    }
}
