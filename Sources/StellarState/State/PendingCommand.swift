import StellarCore
package import StellarStore

/// A command that is under way and has not written its record yet: it pulls images.
///
/// The node that took it reports it as a fact, so that all nodes show the command and can end it, and so that the node goes
/// on with it after a crash.
package struct PendingCommand: Sendable, Hashable {
    /// The node that took the command.
    package var node: String
    /// When, and in which order with the app's records.
    package var version: AppVersion
    /// The app as it is to be. Its slots may have no nodes yet.
    package var desired: DesiredApp

    /// - Returns: nil for what is no command's fact, or cannot be decoded.
    package init?(_ entry: StoreEntry) {
        guard let node = NodeStatusKeys.node(ofCommand: entry.key.key), let value = entry.value,
            let desired = try? DesiredApp(encoded: value)
        else { return nil }
        (self.node, self.desired) = (node, desired)
        version = AppVersion(entry)
    }

    /// Whether it has written its record, or another command came after it.
    package func isOver(_ book: AppCache) -> Bool { book.versions[desired.app.name].map { $0 > version } ?? false }
}

extension StorePort {
    /// The commands under way that nodes took; one that has written its record, or that another came after, is none.
    package func notices(of nodes: some Sequence<String>, _ book: AppCache) -> [String: PendingCommand] {
        var notices: [String: PendingCommand] = [:]
        for node in nodes {
            for entry in entries(StoreBucket.nodes, prefix: NodeStatusKeys.commandPrefix(node)) {
                guard let notice = PendingCommand(entry) else { continue }
                let name = notice.desired.app.name
                let isNewer = notices[name].map { $0.version < notice.version } ?? true
                if !notice.isOver(book), isNewer { notices[name] = notice }
            }
        }
        return notices
    }
}
