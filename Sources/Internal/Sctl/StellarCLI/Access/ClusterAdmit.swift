import ArgumentParser
import StellarAPI

struct ClusterAdmit: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "admit",
        abstract: "Approve a host that is waiting to join the cluster.",
        usage: "sctl [global options] cluster admit [<name> [<code>]]",
        discussion: """
            Without a code, shows each waiting host with its code and asks whether to admit it. Compare the code with \
            the one in the new host's daemon log. If they differ, do not admit the host: someone may be intercepting \
            its connection.

            EXAMPLES:
              sctl cluster admit              # Review all waiting hosts
              sctl cluster admit node-3 CODE  # Admit a host without a prompt
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "The new node's name. (default: all waiting hosts)") var name: String?
    @Argument(help: "The code from the new node's daemon log.") var code: String?

    func run() async throws {
        if let name, let code {
            try await notePorts(ofJoining: name)
            return try await admit(name, code: code)
        }
        let waiting = try await withClient { try await $0.access.status() }.waiting.filter {
            name == nil || name == $0.name
        }
        guard !waiting.isEmpty else {
            throw Failure("no host \(name.map { "named \($0) " } ?? "")is waiting to join", status: .notFound)
        }
        var isAnyAdmitted = false
        for host in waiting {
            console.note("\(host.name) at \(host.address) wants to join, with the code \(host.code).".singleLine)
            try await notePorts(ofJoining: host.name)
            guard console.confirm("Admit it only if its log shows the same code. Admit?") else { continue }
            try await admit(host.name, code: host.code)
            isAnyAdmitted = true
        }
        guard isAnyAdmitted else { throw Failure("no host was admitted") }
    }

    private func admit(_ name: String, code: String) async throws {
        try await withClient { try await $0.access.admit(name, code: code) }
        report(name, "admitted")
    }
}
