import Synchronization

@testable import StellarCLI

/// A console that records its output.
final class Transcript: Sendable {
    private struct Text {
        var out = ""
        var error = ""
    }

    private let text = Mutex(Text())
    private let input: [UInt8]
    private let size: TerminalSize?

    init(input: String = "", terminal size: TerminalSize? = nil) {
        self.input = Array(input.utf8)
        self.size = size
    }

    var out: String { Self.withoutAddress(text.withLock(\.out)) }
    var error: String { Self.withoutAddress(exactError) }
    /// Standard error, with the `--addr` that advice repeats.
    var exactError: String { text.withLock(\.error) }

    /// Nearly every test passes the address of its own daemon. `RemedyTests` checks that advice repeats it.
    private static func withoutAddress(_ text: String) -> String { text.replacing(#/sctl --addr \S+ /#, with: "sctl ") }

    var console: Console {
        Console(
            writeOut: { written in self.text.withLock { $0.out += written } },
            writeError: { written in self.text.withLock { $0.error += written } },
            readIn: { _ in self.input },
            terminalSize: { self.size }
        )
    }

    /// Runs sctl on this console.
    func sctl(_ arguments: String...) async -> SctlExit {
        await SctlMain.run(arguments: arguments, console: console)
    }
}
