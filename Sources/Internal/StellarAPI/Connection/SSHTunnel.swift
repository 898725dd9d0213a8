package import StellarCore
import StellarPlatform
import Synchronization
import SystemPackage

/// An SSH address in the form `ssh://[USER@]HOST[:PORT][/PATH/OF/SOCKET]`.
package struct SSHHost: Sendable, Equatable, CustomStringConvertible {
    /// `USER@HOST`, or the name of a host in ssh's configuration.
    package var destination: String
    package var port: String?
    /// The path of the daemon's socket on the remote host.
    package var socket = StellarEndpoint.defaultSocket
    package private(set) var description: String

    /// Parses an SSH address. Returns `nil` if it is malformed, or if ssh would mistake the destination for an option.
    package init?(_ text: String) {
        guard text.hasPrefix("ssh://") else { return nil }
        description = text
        var rest = text.dropFirst("ssh://".count)
        if let slash = rest.firstIndex(of: "/") {
            if rest[slash...].count > 1 { socket = String(rest[slash...]) }
            rest = rest[..<slash]
        }
        if rest.last != "]", let colon = rest.lastIndex(of: ":") {
            port = String(rest[rest.index(after: colon)...])
            guard port.flatMap({ UInt16($0) }) != nil else { return nil }
            rest = rest[..<colon]
        }
        destination = rest.filter { $0 != "[" && $0 != "]" }
        guard !destination.isEmpty, !destination.hasPrefix("-"), !destination.contains(where: \.isWhitespace) else {
            return nil
        }
    }

    /// The arguments for ssh that precede the remote command.
    package var arguments: [String] {
        var words = ["-T", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5"]
        if let port { words += ["-p", port] }
        // In a script or a shell completion, nobody can answer a prompt.
        if isatty(STDERR_FILENO) != 1 { words += ["-o", "BatchMode=yes"] }
        return words + [destination]
    }

    /// The destination without the user.
    var hostName: String { destination.split(separator: "@").last.map { String($0) } ?? destination }

    /// Returns the address of another host with the same user, port and socket.
    func moved(to name: String) -> SSHHost? {
        let user = destination.dropLast(hostName.count)
        let host = name.contains(":") ? "[\(name)]" : name
        let path = socket == StellarEndpoint.defaultSocket ? "" : socket
        return SSHHost("ssh://\(user)\(host)\(port.map { ":" + $0 } ?? "")\(path)")
    }

    /// Creates a private directory whose path is short enough for a Unix socket.
    package static func makeControlDirectory() throws(StellarError) -> String {
        var template = Array("/tmp/sctl-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else {
            throw StellarError(
                .invalidArgument,
                "cannot create a directory in /tmp: \(Errno(rawValue: errno))"
            )
        }
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

/// Forwards a remote daemon's socket through `ssh`, which uses the user's keys and configuration and may prompt for a
/// password.
///
/// ssh exits with this process, even if the process is killed: its standard input closes, which ends the remote `cat`.
package final class SSHTunnel: @unchecked Sendable {  // why: the FILE is only polled, until its one owner closes it.
    /// The open tunnels by host; nil if each connection has its own.
    private static let shared = Mutex<[String: SSHTunnel]?>(nil)

    /// Keeps tunnels open until this process exits, so that a command with several connections logs in only once.
    package static func keepAllOpen() { shared.withLock { $0 = [:] } }

    /// The tunnel to a host that an earlier connection has left open.
    private static func existing(to host: SSHHost) -> SSHTunnel? {
        shared.withLock { $0?["\(host)"] }.flatMap { $0.hasExited ? nil : $0 }
    }

    let host: SSHHost
    private let folder: String
    private let input: UnsafeMutablePointer<FILE>

    var socket: String { "\(folder)/socket" }

    private static let interval = Duration.milliseconds(20)

    private init(to host: SSHHost, folder: String, input: UnsafeMutablePointer<FILE>) {
        (self.host, self.folder, self.input) = (host, folder, input)
    }

    /// Opens a tunnel. With `mayPrompt`, ssh prints its errors to standard error. Otherwise they become part of the error.
    ///
    /// - Throws: `StellarError` if ssh exits. Its code is `unauthenticated` if a prompt might have helped.
    static func open(_ host: SSHHost, mayPrompt: Bool) async throws -> SSHTunnel {
        if let tunnel = existing(to: host) { return tunnel }
        let folder = try SSHHost.makeControlDirectory()
        var words = ["ssh", "-o", "ExitOnForwardFailure=yes", "-o", "ControlPath=none"]
        // The cluster may have supplied this host.
        words += ["-o", "ForwardAgent=no", "-o", "ForwardX11=no"]
        if !mayPrompt { words += ["-o", "BatchMode=yes"] }
        // Opened now, because the directory is deleted when ssh exits.
        let log = try FileDescriptor.open(
            FilePath("\(folder)/log"),
            .readOnly,
            options: [.create, .closeOnExec],
            permissions: .ownerReadWrite
        )
        defer { try? log.close() }
        // The remote command prints "ready" when the tunnel is open.
        words += ["-L", "\(folder)/socket:\(host.socket)"] + host.arguments + ["echo ready; exec cat"]
        let command = words.map(\.shellQuoted).joined(separator: " ")
        // Redirect ssh's output, because stdout is reserved for results. The shell cleans up even if sctl is killed.
        let errors = mayPrompt ? "2>&3" : "2> \(folder)/log"
        let start = "echo $$ > \(folder)/pid; exec \(command) > \(folder)/ready \(errors) 3>&-"
        let script = "trap : INT TERM HUP; exec 3>&2 2> /dev/null; /bin/sh -c \(start.shellQuoted); rm -rf '\(folder)'"
        guard let input = openShellPipe(script, mode: "w") else {
            unlink("\(folder)/log")
            rmdir(folder)
            throw StellarError(.invalidArgument, "cannot start ssh: \(Errno(rawValue: errno))")
        }
        // If another child process inherited the pipe, it would keep ssh running.
        _ = fcntl(fileno(input), F_SETFD, FD_CLOEXEC)
        let tunnel = SSHTunnel(to: host, folder: folder, input: input)
        do {
            try await tunnel.waitUntilReady(log: log)
        } catch {
            tunnel.abort()
            tunnel.close()
            throw error
        }
        shared.withLock { $0?["\(host)"] = tunnel }
        return tunnel
    }

    /// The pipe has no reader once ssh has exited. Linux reports that as an error, and macOS as a hangup.
    private var hasExited: Bool {
        var state = pollfd(fd: fileno(input), events: Int16(POLLOUT), revents: 0)
        return poll(&state, 1, 0) == 1 && state.revents & Int16(POLLERR | POLLHUP) != 0
    }

    /// Stops an ssh that is still connecting, and therefore does not notice that its input closes.
    private func abort() {
        for attempt in 0..<100 where !hasExited {
            let bytes = (try? FileBytes.read("\(folder)/pid", limit: 32)) ?? []
            let text = String(decoding: bytes, as: UTF8.self)
            // SIGTERM lets ssh restore the terminal, but it may have inherited that signal as ignored.
            if text.hasSuffix("\n"), let pid = pid_t(text.dropLast()) { kill(pid, attempt < 10 ? SIGTERM : SIGKILL) }
            usleep(5000)
        }
    }

    private func failure(log: FileDescriptor) -> StellarError {
        var bytes = [UInt8](repeating: 0, count: 4096)
        let count = (try? bytes.withUnsafeMutableBytes { try log.read(into: $0) }) ?? 0
        let lines = String(decoding: bytes.prefix(count), as: UTF8.self).split(whereSeparator: \.isNewline)
        let reason = lines.last.map { ": \($0)" } ?? ""
        let needsPrompt = reason.contains("Permission denied") || reason.contains("Host key verification")
        return StellarError(
            needsPrompt ? .unauthenticated : .unavailable,
            "\(host) cannot be reached through ssh\(reason)"
        )
    }

    private func waitUntilReady(log: FileDescriptor) async throws {
        while (try? FileBytes.read("\(folder)/ready", limit: 4096))?.isEmpty ?? true {
            guard !hasExited else { throw failure(log: log) }
            try await Task.sleep(for: Self.interval)
        }
    }

    /// Closes the tunnel, unless it is kept open for later connections.
    func close() {
        if Self.shared.withLock({ $0?["\(host)"] !== self }) { closeShellPipe(input) }
    }
}
