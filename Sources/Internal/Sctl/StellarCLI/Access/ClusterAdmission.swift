import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterAdmission: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "admission",
        abstract: "Show, open or close the admission window.",
        usage: "sctl [global options] cluster admission [open <duration> | close]",
        discussion: """
            While the window is open, any host on the same network as a node can join with 'stellar server --peer \
            ADDRESS', unless its name is already known. Other hosts need a token, or approval with 'sctl cluster \
            admit'.

            A new cluster opens the window for 15 minutes, for private IP addresses only, and closes it at its first \
            app or secret. A window that you open with this command also allows public addresses, and stays open.

            EXAMPLES:
              sctl cluster admission           # Show the window and waiting hosts
              sctl cluster admission open 10m  # Let hosts join for ten minutes
              sctl cluster admission close
            """
    )

    enum Change: String, ExpressibleByArgument, CaseIterable {
        case open
        case close
    }

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "Open or close the window. Omit it to show the current state.") var change: Change?
    @Argument(help: "How long to keep the window open, such as 10m.") var duration: String?

    func validate() throws { _ = try length }

    /// How long to open the window for: zero to close it, or nil to leave it unchanged.
    private var length: Duration? {
        get throws {
            switch (change, duration) {
            case (nil, _): return nil
            case (.close, nil): return .zero
            case (.close, _): throw ValidationError("close does not take a duration")
            case (.open, let text):
                guard let length = text.flatMap(GoDuration.parse), length >= .seconds(1) else {
                    throw ValidationError("specify a duration, for example: open 10m")
                }
                return length
            }
        }
    }

    func run() async throws {
        let length = try length
        if let length, length > .zero { try await notePorts(ofJoining: "a new node") }
        let status = try await withClient { client in
            if let length { try await client.access.changeWindow(length: length) }
            return try await client.access.status()
        }
        render(status) { Self.text(status, now: Int64(time(nil))) }
        if length == nil { try status.missing.requireNone() }
    }

    static func text(_ status: AccessStatusResponse, now: Int64) -> String {
        var text = "admission window: closed\n"
        if status.hasWindowEnd {
            let left = Duration.seconds(max(0, status.windowEnd.seconds - now))
            text = "admission window: open for another \(RelativeTime.format(left))\n"
        }
        guard !status.waiting.isEmpty else { return text }
        var table = Table("WAITING", "CODE", "ADDR", "ASKED")
        for host in status.waiting { table.add(host.name, host.code, host.address, host.node) }
        return text + table.text
    }
}
