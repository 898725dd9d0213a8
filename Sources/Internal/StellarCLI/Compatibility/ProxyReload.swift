import ArgumentParser
import StellarAPI

struct ProxyReload: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "reload",
        abstract: "Reload the proxy's configuration.",
        usage: "sctl [global options] proxy reload",
        discussion: "This also retries anything that failed. You do not need to reload the proxy after a deploy.",
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws { try await withClient { try await $0.proxy.reload() } }
}
