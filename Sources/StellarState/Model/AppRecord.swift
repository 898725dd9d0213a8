package import StellarStore

/// What the store says of an app: what a command wrote, and how far its rollout has come since.
///
/// Each turn of a rollout is a write of its own, under a key that names the command: turns of an earlier command change nothing.
package struct AppRecord: Sendable, Hashable {
    package var command: StoreEntry
    /// nil before the second turn.
    package var turn: StoreEntry?

    package init(command: StoreEntry, turn: StoreEntry? = nil) {
        self.command = command
        self.turn = turn
    }

    package var app: String { command.key.key }
    package var entries: [StoreEntry] { [command] + (turn.map { [$0] } ?? []) }
    /// The encoded ``DesiredApp``; nil where the app was deleted.
    package var value: [UInt8]? { command.value == nil ? nil : turn?.value ?? command.value }

    package var version: AppVersion {
        var version = AppVersion(command)
        version.turn = turn.map { AppVersion.Write(stamp: $0.stamp, origin: $0.origin) }
        return version
    }

    /// Whether its entries belong together. Others send them.
    package var isOfOneApp: Bool {
        command.key.bucket == StoreBucket.apps
            && turn.map { $0.key == Self.turnKey(app, of: AppVersion(command).command) } ?? true
    }

    /// The key of the turns of a command.
    package static func turnKey(_ app: String, of command: AppVersion.Write) -> StoreKey {
        StoreKey(StoreBucket.rollouts, "\(app)/\(command.stamp.rawValue)/\(command.origin)")
    }

    /// The app of such a key.
    package static func app(ofTurn key: String) -> String { String(key.prefix { $0 != "/" }) }

    /// The command of such a key.
    package static func command(ofTurn key: String) -> AppVersion.Write? {
        let parts = key.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 3, let stamp = UInt64(parts[1]) else { return nil }
        return AppVersion.Write(stamp: StoreStamp(rawValue: stamp), origin: String(parts[2]))
    }
}
