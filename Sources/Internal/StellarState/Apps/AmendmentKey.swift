import StellarCore
package import StellarStore

/// How much of an app a command names. It decides what the command may override without having seen it.
package enum CommandScope: Sendable {
    /// Replaces or deletes the whole app.
    case app
    /// Changes the version of the deployed app, as a rollback does. It gives way to a deploy or delete.
    case version
    /// Pauses a rollout. It also gives way to a change of version, and to an outcome that was reported to a user.
    case pause
    /// Makes an ``AppChoice``. The rest of its state gives way to all of the above.
    case choice
}

/// The store key of an amendment: `APP/CHANGE/OUTCOME/WRITER/STAMP/ORIGIN`.
///
/// An amendment is the app's state after a command that may have missed a deploy or delete. It takes the place of the revision
/// that it built on, and has no effect once the app has another revision.
package struct AmendmentKey: TableKey {
    package var app: String
    /// When the version was last changed by an amendment; zero if it is still that of the ``revision``.
    var versionChange: StoreStamp
    /// The rank with which the rollout of that version had ended; nil if the amendment's own rollout status decides it.
    var outcome: RolloutStatusKey.Rank?
    /// A hash of the node's name, so that nodes do not overwrite each other's amendments.
    var writer: String
    package var revision: AppVersion.Write

    /// Whether the amendment chose the app's version or continues its rollout, as opposed to copying it.
    package var decidesVersion: Bool { outcome == nil }

    package var keyText: String {
        let rank = outcome.map { String($0.rawValue) } ?? "-"
        return "\(app)/\(versionChange.rawValue)/\(rank)/\(writer)/\(revision.stamp.rawValue)/\(revision.origin)"
    }
}

extension AmendmentKey {
    package init?(keyText: String) {
        // The last part is a node name, which may itself contain a slash.
        let parts = keyText.utf8.split(separator: UInt8(ascii: "/"), maxSplits: 5, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 6, let change = UInt64(parts[1]), let stamp = UInt64(parts[4]) else { return nil }
        self.init(
            app: parts[0],
            versionChange: StoreStamp(rawValue: change),
            outcome: Int(parts[2]).flatMap(RolloutStatusKey.Rank.init),
            writer: parts[3],
            revision: AppVersion.Write(stamp: StoreStamp(rawValue: stamp), origin: parts[5])
        )
    }

    /// The key for the command that follows `records`, so that it takes precedence over them.
    ///
    /// - Parameter hasRollout: whether a rollout was in progress before the command.
    package init(after records: AppRecords, scope: CommandScope, hasRollout: Bool, node: String, stamp: StoreStamp) {
        let current = records.amendment
        let rank = current?.outcome ?? records.statusRank
        self.init(
            app: records.app,
            versionChange: current?.versionChange ?? .zero,
            outcome: nil,
            writer: fingerprint(of: node),
            revision: AppVersion.Write(records.revision)
        )
        switch scope {
        case .app, .version: versionChange = stamp
        case .pause: outcome = max(rank, .succeeded)
        case .choice: outcome = hasRollout && rank == .provisional ? current?.outcome : rank
        }
    }
}
