import StellarPlatform

/// The original terminal settings. This is a global because signal handlers cannot capture state.
///
/// It is on the heap because Swift 6.3 reserves only 57 of the 60 bytes for a global that is initialized with `termios()`.
private nonisolated(unsafe) let terminalBefore =  // why: written once, before there is a handler
    UnsafeMutablePointer<termios>.allocate(capacity: 1)

/// A signal handler that restores the terminal and exits. tcsetattr is async-signal-safe (signal-safety(7)).
private func restoreAndExit(_ signal: Int32) {
    tcsetattr(STDIN_FILENO, TCSADRAIN, terminalBefore)
    _exit(128 + signal)
}

/// Puts stdin in raw mode (termios(3)), so that every key, including Ctrl-C, goes straight to the remote command.
final class RawTerminal {
    private var before: termios?

    /// - Parameter keysOnly: Only turns off line editing and echo. Ctrl-C and output work as usual.
    /// - Parameter editsLines: With `keysOnly`, keeps line editing, as a password prompt does.
    init(keysOnly: Bool = false, editsLines: Bool = false) {
        var settings = termios()
        guard tcgetattr(STDIN_FILENO, &settings) == 0 else { return }
        before = settings
        terminalBefore.initialize(to: settings)
        for number in [SIGTERM, SIGHUP] { signal(number, restoreAndExit) }
        if keysOnly {
            signal(SIGINT, restoreAndExit)
            settings.c_lflag &= ~tcflag_t(editsLines ? ECHO : ICANON | ECHO)
        } else {
            cfmakeraw(&settings)
        }
        tcsetattr(STDIN_FILENO, TCSADRAIN, &settings)
    }

    /// Returns the keys that were pressed since the last call, without waiting.
    func pressedKeys() -> [UInt8] {
        var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        guard before != nil, poll(&input, 1, 0) > 0 else { return [] }
        var keys = [UInt8](repeating: 0, count: 64)
        let count = read(STDIN_FILENO, &keys, keys.count)
        return Array(keys.prefix(max(0, count)))
    }

    func restore() {
        guard var before else { return }
        tcsetattr(STDIN_FILENO, TCSADRAIN, &before)
        self.before = nil
    }
}
