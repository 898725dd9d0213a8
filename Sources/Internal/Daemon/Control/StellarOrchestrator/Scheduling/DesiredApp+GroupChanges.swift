import StellarCore
package import StellarPlanning
package import StellarState

extension DesiredApp {
    /// Tells the user that a command changes the app's group, if the cluster has several.
    package func groupChanges(since previous: DesiredApp?, among nodes: [NodeView]) -> [String] {
        guard group != previous?.group, app.site == nil else { return [] }
        let members = nodes.filter { $0.labels.group == group }.map(\.id).sorted()
        let place = "the group \(group) (\(members.joined(separator: ", ")))"
        if let former = previous?.group { return ["\(app.name) leaves the group \(former) for \(place)"] }
        guard members.count < nodes.count, group != NodeGroups.ranked(nodes.map(\.labels.group)).first else {
            return []
        }
        let cause =
            app.services.first { !$0.staysInGroup }.map { "the placement rules of \($0.name)" }
            ?? app.services.first { !$0.devices.isEmpty }.map { "the devices of \($0.name)" }
        return ["\(app.name) runs in \(place), because of \(cause ?? "its data")"]
    }
}
