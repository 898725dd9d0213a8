import StellarAPI
import StellarClient
import StellarCore

/// Lists the ports that a server makes public by joining the cluster, each of them once.
struct NewPorts {
    private let command: any Verb
    private let context: SavedContext
    /// The messages that the user has seen.
    private var listed: Set<String> = []

    init(_ command: any Verb, context: SavedContext) {
        self.command = command
        self.context = context
    }

    /// Lists the ports that the server is expected to make public, and asks if one of them has been private so far.
    mutating func confirm(of installer: NodeInstaller, needsTunnel: Bool, isAccepted: Bool) async throws {
        guard !installer.publicAddresses.isEmpty else { return }
        var change: NetworkNodeChange = NetworkNodeChange()
        change.isPublic = true
        change.needsTunnel = needsTunnel
        let preview: NetworkPortPreview = try await list(of: installer, after: change)
        guard !isAccepted else { return }
        let advice: String =
            "To keep them private, name their nodes with x-machines, remove any \"mode: ingress\", and deploy again."
        try command.confirmExposure(of: preview.exposedServices, on: installer.name, advice: [advice])
    }

    /// Lists the ports that could not be predicted, now that the cluster knows the node's addresses, labels and group.
    mutating func listRemaining(of installer: NodeInstaller) async throws {
        _ = try await list(of: installer, after: NetworkNodeChange())
    }

    private mutating func list(
        of installer: NodeInstaller,
        after change: NetworkNodeChange
    ) async throws -> NetworkPortPreview {
        var change: NetworkNodeChange = change
        change.node = installer.name
        change.isNew = installer.isNew
        let preview: NetworkPortPreview = try await command.withCluster(context.endpoint()) { [change] in
            try await $0.previewPorts(after: change)
        }
        for message in preview.messages where listed.insert(message).inserted {
            command.console.note(message.singleLine)
        }
        return preview
    }
}
