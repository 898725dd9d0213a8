import StellarAPI
import StellarCore
import StellarPlanning
import SwiftProtobuf

extension ApplicationFieldChange {
    /// A spec, and the digest of each image tag in it.
    typealias Version = (app: App, images: [String: String])

    /// The settings that differ between two versions of an app, in the services that both have.
    static func between(_ before: Version, and after: Version, showsValues: Bool) -> [ApplicationFieldChange] {
        let detail: FieldChange.Detail = showsValues ? .everything : .settings
        var changes = after.app.fieldChanges(since: before.app, showing: detail).map {
            ApplicationFieldChange($0, of: after.app.name)
        }
        for (var new, newPinned) in zip(after.app.services, after.app.pinned(to: after.images).services) {
            guard var old = before.app.service(named: new.name) else { continue }
            if old.image == newPinned.image { new.image = old.image }
            // If the tag is the same, compare the digests, because the tag may have been pushed again.
            if old.image == new.image, let oldDigest = before.images[old.image], after.images[new.image] != nil {
                old.image = ImageReference(old.image)?.pinned(to: oldDigest).description ?? old.image
                new.image = newPinned.image
            }
            changes += new.fieldChanges(since: old, showing: detail).map {
                ApplicationFieldChange($0, of: "\(after.app.name).\(new.name)")
            }
        }
        return changes
    }

    private init(_ change: FieldChange, of name: String) {
        self.init()
        self.name = name
        field = change.field
        oldValue = change.old ?? ""
        newValue = change.new ?? ""
    }
}
