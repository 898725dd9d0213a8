import StellarCore
package import StellarState

extension OrchestratorContext {
    /// Describes the ports that a move of an app or its data makes public, and those that close in the group that it leaves.
    package func portNotes(moving old: DesiredApp?, to new: DesiredApp) async -> [String] {
        let changes = await portChanges(from: old, to: new)
        return (changes.opened + (old?.group == new.group ? [] : changes.closed)).map(\.message)
    }

    func portChanges(from old: DesiredApp?, to new: DesiredApp?) async -> (opened: [PortChange], closed: [PortChange]) {
        guard let new else { return ([], []) }
        let nodes = store.portNodes(await self.nodes())
        let before = PortExposure(old.map { [$0] } ?? [], nodes: nodes)
        let after = PortExposure([new], nodes: nodes)
        return (after.opened(since: before), after.closed(since: before))
    }

    /// Tells the user which ports a command makes public or closes.
    func announcePorts(from old: DesiredApp?, to new: DesiredApp?, _ progress: ProgressHandler) async {
        guard let new else { return }
        let changes = await portChanges(from: old, to: new)
        for change in changes.opened + changes.closed {
            progress(SlotProgress(.note(change.message), app: new.app.name))
            // The result has the URLs of host names already.
            if !change.subject.isProxied { progress(SlotProgress(.portChange(change.message), app: new.app.name)) }
        }
    }
}
