import StellarCore
import StellarPlatform
import Synchronization
import SystemPackage

/// Connects to a remote daemon's socket through the standard input and output of `ssh`, so that the server need not allow
/// forwarding. ssh uses the user's keys and configuration, and may prompt for a password.
///
/// ssh exits with this process, even if the process is killed, because its input closes.
final class SSHRelay: Sendable {
    /// One run of ssh.
    private struct Session {
        var pid: pid_t
        /// Its input and output; nil once a connection has taken it.
        var socket: CInt?
        /// Its standard error, unless that is the user's.
        var errors: CInt?

        /// Returns the exit status. Blocking.
        ///
        /// - Parameter patience: The milliseconds that ssh gets to exit by itself.
        @discardableResult
        func end(patience: Int = 0) -> Int {
            var (status, waited) = (CInt(0), 0)
            while waitpid(pid, &status, WNOHANG) == 0 {
                // SIGTERM lets ssh restore the terminal, but it may have inherited that signal as ignored.
                if waited >= patience { kill(pid, waited < patience + 50 ? SIGTERM : SIGKILL) }
                usleep(1000)
                waited += 1
            }
            for descriptor in [socket, errors].compactMap(\.self) { StellarPlatform.close(descriptor) }
            return Int(status >> 8 & 0xFF)
        }
    }

    /// The line that ends whatever the user's shell prints when it starts.
    private static let greeting = "stellar-relay"
    private static let maximumText = 16 << 10
    private static let interval = Duration.milliseconds(2)

    let host: SSHHost
    private let session = Mutex<Session?>(nil)

    /// Logs in. With `mayPrompt`, ssh prints its errors to standard error. Otherwise they become part of the error.
    ///
    /// - Throws: `StellarError` if ssh exits. Its code is `unauthenticated` if a prompt might have helped.
    init(to host: SSHHost, mayPrompt: Bool) async throws {
        self.host = host
        try await start(mayPrompt: mayPrompt)
    }

    deinit { close() }

    /// Returns a connection to the daemon, which the caller must close. Each call after the first runs ssh again.
    func nextSocket() async throws -> CInt {
        while true {
            if let socket = session.withLock({ $0?.socket.take() }) { return socket }
            try await start(mayPrompt: false)
        }
    }

    func close() { session.withLock { $0.take() }?.end() }

    private func start(mayPrompt: Bool) async throws {
        let started = try await login(mayPrompt: mayPrompt)
        session.withLock { exchange(&$0, with: started) }?.end()
    }

    private func login(mayPrompt: Bool) async throws -> Session {
        for options in host.sharingOptions {
            do {
                return try await login(sharing: options, mayPrompt: mayPrompt)
            } catch let error as StellarError where error.code == .permissionDenied {
                // A shared connection keeps the groups that the user had when it was opened.
            }
        }
        return try await login(sharing: ["-o", "ControlPath=none"], mayPrompt: mayPrompt)
    }

    private func login(sharing: [String], mayPrompt: Bool) async throws -> Session {
        // The cluster may have supplied this host.
        var options = sharing + ["-o", "ForwardAgent=no", "-o", "ForwardX11=no"]
        if !mayPrompt { options += ["-o", "BatchMode=yes"] }
        let command = SSHHost.relayCommand(to: [host.socket], greeting: "\n\(Self.greeting)\n")
        let session = try Self.spawn(options + host.arguments + [command], capturesErrors: !mayPrompt)
        var output: [UInt8] = []
        do {
            if try await Self.readGreeting(from: session.socket ?? -1, into: &output) { return session }
        } catch {
            session.end()
            throw error
        }
        var errors = [UInt8](repeating: 0, count: Self.maximumText)
        errors.removeLast(
            errors.count - max(recv(session.errors ?? -1, &errors, Self.maximumText, CInt(MSG_DONTWAIT)), 0)
        )
        let status = session.end(patience: 5000)
        throw failure(status: status, output: Self.lastLine(of: output), error: Self.lastLine(of: errors))
    }

    /// - Returns: false if the output ends without the greeting.
    private static func readGreeting(from socket: CInt, into output: inout [UInt8]) async throws -> Bool {
        let expected = Array("\n\(greeting)\n".utf8)
        // The daemon's first bytes may follow at once, so read no further than needed.
        while output.count < maximumText, !output.suffix(expected.count).elementsEqual(expected) {
            var byte: UInt8 = 0
            let count = recv(socket, &byte, 1, CInt(MSG_DONTWAIT))
            if count == 1 {
                output.append(byte)
            } else if count < 0, errno == EAGAIN || errno == EINTR {
                try await Task.sleep(for: interval)
            } else {
                return false
            }
        }
        return output.count < maximumText
    }

    private static func lastLine(of bytes: [UInt8]) -> String? {
        String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).last?.withoutRemedies
    }

    private func failure(status: Int, output: String?, error: String?) -> StellarError {
        switch status {
        case SSHHost.noListenerStatus: return host.noResponse
        case SSHHost.deniedStatus:
            return StellarError(
                .permissionDenied,
                "the user of \(host) may not use the daemon; connect as root, or add the user to the group stellar"
            )
        case SSHHost.connectionFailedStatus:
            let reason = error.map { ": \($0)" } ?? ""
            let needsPrompt = reason.contains("Permission denied") || reason.contains("Host key verification")
            return StellarError(
                needsPrompt ? .unauthenticated : .unavailable,
                "\(host) cannot be reached through ssh\(reason)"
            )
        default: return StellarError(.unavailable, "\(host) \(SSHHost.refusal(saying: output ?? error))")
        }
    }

    private static func spawn(_ arguments: [String], capturesErrors: Bool) throws -> Session {
        let pairs = (0..<(capturesErrors ? 2 : 1)).compactMap { _ in makeSocketPair() }
        defer { for pair in pairs { StellarPlatform.close(pair.1) } }
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        for (pair, targets) in zip(pairs, [[STDIN_FILENO, STDOUT_FILENO], [STDERR_FILENO]]) {
            for target in targets { posix_spawn_file_actions_adddup2(&actions, pair.1, target) }
        }
        var pid = pid_t()
        let error = pairs.isEmpty ? EMFILE : spawnUnblocked(&pid, ["ssh"] + arguments, actions: &actions)
        guard error == 0 else {
            for pair in pairs { StellarPlatform.close(pair.0) }
            throw StellarError(.invalidArgument, "cannot run ssh: \(Errno(rawValue: error))")
        }
        return Session(pid: pid, socket: pairs[0].0, errors: pairs.dropFirst().first?.0)
    }
}
