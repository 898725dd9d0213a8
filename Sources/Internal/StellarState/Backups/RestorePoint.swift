package import StellarCore
import StellarStore

/// An app as it was before a restore, which is what an undo returns to. Times are in seconds since 1970.
///
/// It holds no data, only the claims by which the data is found in the trash. A restore that follows a failed one keeps its
/// point, so that one undo covers all attempts.
package struct RestorePoint: StoredValue {
    package enum Stage: String, Sendable, Hashable, Codable {
        /// Nothing has changed, unless the app has a ``RestoreHold``.
        case planned
        /// The volumes may be empty or only partly restored.
        case replacing
        /// The data is restored, but the app has not been seen to work.
        case starting
        case finished
    }

    package struct Volume: Sendable, Hashable, Codable {
        package var id: VolumeID
        /// The claim of its primary; nil if it had no data.
        package var claim: VolumeClaim?

        package init(id: VolumeID, claim: VolumeClaim?) {
            self.id = id
            self.claim = claim
        }
    }

    package let app: String
    /// The ``RestoreHold/id`` of the first attempt.
    private let id: UInt64
    package let time: Int64
    package var expiry: Int64
    package var stage = Stage.planned
    /// nil if the app did not exist.
    package let definition: DesiredApp?
    /// The one-off services that had run to completion.
    package var finished: Set<String> = []
    /// The version of each secret, by name.
    package var secrets: [String: String] = [:]
    /// False if only volumes were restored. An undo then leaves the settings and secrets alone too.
    package var includesSettings = false
    /// The volumes that the attempts replace.
    package var volumes: [Volume] = []
    /// The ``Release/hash`` that the last attempt gave the app.
    package var result: String?
    /// Why there can be no undo; nil if there can.
    package var obstacle: String?

    package init(app: String, id: UInt64, definition: DesiredApp?, now: Int64) {
        self.app = app
        self.id = id
        self.definition = definition
        time = now
        expiry = now + TrashedVolume.retention.components.seconds
    }

    package var key: NestedKey<String> { NestedKey(app, "\(id)") }

    /// Whether the last attempt failed, and the app has not been deployed since.
    package func isUnfinished(for current: DesiredApp?) -> Bool {
        stage != .finished && (current == nil || current?.restore != nil || current?.release.hash == result)
    }

    /// A point does not expire while the app lacks its data, because the trash may then have the only good copy.
    package func hasExpired(for current: DesiredApp?, now: Int64) -> Bool {
        now >= expiry && current?.restore == nil && (stage != .replacing || current != nil)
    }

    /// Whether an undo would bring back this data.
    package func needs(_ data: VolumeStatus) -> Bool { volumes.contains { $0.claim.map(data.isData) == true } }
}

extension VolumeStatus {
    /// Whether this data is or was the primary under `claim`, as opposed to a standby copy of it.
    package func isData(of claim: VolumeClaim) -> Bool {
        recovered == claim || self.claim == claim && (role == .primary || snapshot == nil)
    }
}

extension LiveAppCache {
    /// The restore point of an app's last restore; nil if it has expired, or if there is no restore to undo.
    package func restorePoint(of app: String, now: Int64) -> RestorePoint? {
        let desired = current.apps[app]
        let begun = store.rows(in: Tables.restorePoints, under: app).filter {
            $0.value.stage != .planned || desired?.restore != nil
        }
        let latest = begun.max { $0.entry.stamp < $1.entry.stamp }?.value
        return latest?.hasExpired(for: desired, now: now) == false ? latest : nil
    }
}
