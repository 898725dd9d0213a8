import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterAdmission: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "admission",
        abstract: "Show which hosts the cluster admits; open or close the admission window.",
        usage: "sctl [global options] cluster admission [open <duration> | close]",
        discussion: """
            While the window is open, any host on a network that a node is directly connected to can join with \
            'stellar server --peer ADDRESS', unless its name is already known. Other hosts need a token, or wait for \
            'cluster admit'. A new cluster opens the window for 15 minutes, for private addresses only. 'open' also \
            opens it for public addresses.
            """
    )

    enum Change: String, ExpressibleByArgument, CaseIterable {
        case open
        case close
    }

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "open or close") var change: Change?
    @Argument(help: "For how long it is open, such as 10m.") var duration: String?

    func validate() throws { _ = try length }

    /// How long to open the window for: zero to close it, or nil to leave it unchanged.
    private var length: Duration? {
        get throws {
            switch (change, duration) {
            case (nil, _): return nil
            case (.close, nil): return .zero
            case (.close, _): throw ValidationError("close takes no duration")
            case (.open, let text):
                guard let length = text.flatMap(GoDuration.parse), length >= .seconds(1) else {
                    throw ValidationError("say for how long, such as: open 10m")
                }
                return length
            }
        }
    }

    func run() async throws {
        let length = try length
        let status = try await withClient { client in
            if let length { try await client.access.changeWindow(length: length) }
            return try await client.access.status()
        }
        switch globals.output {
        case .table: console.writeOut(Self.text(status, now: Int64(time(nil))))
        case .json: console.print(status.jsonText())
        }
    }

    static func text(_ status: AccessStatusResponse, now: Int64) -> String {
        guard !status.cluster.isEmpty else { return "this cluster is open to everyone who reaches it\n" }
        var text = "admission window: closed\n"
        if status.hasWindowEnd {
            let left = Duration.seconds(max(0, status.windowEnd.seconds - now))
            text = "admission window: open, for \(RelativeTime.format(left)) more\n"
        }
        guard !status.waiting.isEmpty else { return text }
        var table = Table("WAITING", "CODE", "ADDR", "ASKED")
        for host in status.waiting { table.add(host.name, host.code, host.address, host.node) }
        return text + table.text
    }
}
