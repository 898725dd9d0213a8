import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct Metrics: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "metrics",
        abstract: "Print a node's metrics in the Prometheus format.",
        usage: "sctl [global options] metrics [--node <node>]",
        discussion: """
            Prometheus can scrape the same metrics from a node's HTTP API. See Docs/Guides/Monitoring.md.

            EXAMPLES:
              sctl metrics --node node-2
            """,
        shouldDisplay: false
    )

    @Option(node: "The node to get metrics from. (default: the contacted node)")
    var node: String?
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let response = try await withClient { try await $0.monitor.metrics(.with { $0.node = node ?? "" }) }
        console.write(Array(response.text.utf8))
    }
}
