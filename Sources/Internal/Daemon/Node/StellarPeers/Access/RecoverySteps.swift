import StellarAPI
import StellarCore
import StellarState
import StellarStore

/// Lists what the owner must inspect or replace after a rotation, if the old keys were stolen.
///
/// The order keeps new secrets from reaching the thief: first close each way in, then replace the clients that may still lead
/// to the thief, and only then the secrets.
struct RecoverySteps {
    /// How far back changes to apps are listed, in seconds.
    private static let recent: Int64 = 30 * 86_400

    var store: any StoreBackend
    /// The nodes that have received the new keys, and those that have not.
    var nodes: (current: [String], offline: [String])
    /// The names of the logins and tokens that have ended.
    var logins: [String]
    /// Seconds since 1970.
    var now: Int64

    var lines: [String] {
        func step(_ items: some Collection<String>, _ text: (String) -> String) -> String? {
            items.isEmpty ? nil : text(Set(items).sorted().joined(separator: ", "))
        }
        let remove = Remedy("node", "remove", "--gone", "--force", "--rotate", "NODE")
        let grant = Remedy("access", "grant", "NAME", "--role", "ROLE")
        let secrets = Dictionary(
            grouping: store.keys(in: Tables.secrets) + store.keys(in: Tables.secretTrash),
            by: \.parent
        )
        return [
            step(nodes.current) {
                "Check the nodes that have the new keys: \($0). The old keys gave root access to each. Log in to each, and "
                    + "check that \(Remedy("node", "list")) shows the others there. If you do not know a node, or it was "
                    + "tampered with or is cut off: \(remove)"
            },
            step(changedApps) {
                "Check the apps that changed in the last 30 days: \($0). See: \(Remedy("history", "APP"))"
            },
            "Look for commands, DNS records and alert receivers that are not yours: \(Remedy("events", "--all-apps"))",
            step(nodes.offline) {
                "These nodes were offline or did not answer, and stay cut off with their apps and data: \($0). The old keys still open them, so "
                    + "check each one, and then run: \(Remedy("node", "add", "USER@HOST"))"
            },
            step(logins) {
                "These logins have ended, and may include the thief's: \($0). Replace only your own, also in CI, and delete "
                    + "the old files. For each: \(grant)"
            },
            "Other admins who use SSH must run: \(Remedy("context", "add", "NAME", "ssh://USER@HOST"))",
            store.backupSettings.map { _ in
                "Backups are paused. Replace the storage's credentials, and choose a new location: \(Remedy("backups", "setup", "URL"))"
            },
            step(store.keys(in: Tables.registryLogins)) { "Replace the passwords of these registries: \($0)" },
            step(store.keys(in: Tables.alertReceivers)) { "Replace the URLs of these alert receivers: \($0)" },
            step(secrets.keys) {
                "Replace the secrets of these apps, which are unchanged: \($0). See: \(Remedy("secrets", "list", "--all-apps"))"
            },
            "Replace the passwords in environment variables, and have your public and uploaded certificates revoked.",
        ].compactMap(\.self)
    }

    /// Each with the date of its last change.
    private var changedApps: [String] {
        let revisions = store.rows(in: Tables.history).filter { $0.value.time > now - Self.recent }
        return Dictionary(revisions.map { ($0.key.parent, $0.value.time) }, uniquingKeysWith: max).map { app, time in
            "\(app) (\(WallClock.rfc3339(time).prefix(10)))"
        }
    }
}
