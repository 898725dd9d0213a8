import ArgumentParser
package import StellarAPI

struct VersionShow: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "version",
        abstract: "Show the versions of sctl, the daemon and containerd.",
        usage: "sctl [global options] version [--client]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(name: .long, help: "Show only the sctl version, without connecting to a daemon.")
    var client = false

    func run() async throws {
        // Print the client's version first, so that it appears even if the daemon is unreachable.
        if client || globals.output == .table { printClient() }
        guard !client else { return }
        let daemon = try await withClient { try await $0.version() }
        render(daemon) { Self.text(daemon) }
    }

    private func printClient() {
        render(VersionVersionResponse()) {
            let revision = StellarVersion.revision.isEmpty ? "" : Self.line("Revision", StellarVersion.revision)
            return "Client:\n" + Self.line("Version", BuildInformation.version) + revision
        }
    }

    static func text(_ daemon: VersionVersionResponse) -> String {
        var out = "Daemon:\n" + line("Version", daemon.version)
        if !daemon.revision.isEmpty { out += line("Revision", daemon.revision) }
        out += "Containerd:\n" + line("Version", daemon.containerdVersion)
        if !daemon.containerdRevision.isEmpty { out += line("Revision", daemon.containerdRevision) }
        return out
    }

    private static func line(_ name: String, _ value: String) -> String { "  \(name): \(value.singleLine)\n" }
}

/// The JSON output of `sctl version`: the client's version, and the daemon's if it was contacted.
extension VersionVersionResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "client_version": BuildInformation.version, "client_revision": StellarVersion.revision, "version": version,
            "revision": revision,
            "containerd_version": containerdVersion, "containerd_revision": containerdRevision,
        ]
    }
}
