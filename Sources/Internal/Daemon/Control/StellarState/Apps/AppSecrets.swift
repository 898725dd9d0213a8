package import StellarCore
package import StellarGossip
package import StellarPlanning
package import StellarStore
package import StellarSystem

/// One version of a secret. It never changes.
package struct SecretValue: Sendable, Hashable {
    package var bytes: [UInt8]
    /// When it was stored, in seconds since 1970.
    package var createdAt: Int64

    /// Whether the value has the form of those that Stellar generates, and so is probably stored nowhere else.
    package var isGenerated: Bool { bytes.count == 32 && bytes.allSatisfy(AppSecrets.alphabet.contains) }

    /// The time as decimal digits, a line feed, and the bytes.
    static let codec = TableCodec<Self> {
        Array("\($0.createdAt)\n".utf8) + $0.bytes
    } decode: { bytes in
        guard let end = bytes.firstIndex(of: 0x0A), let time = Int64(String(decoding: bytes[..<end], as: UTF8.self))
        else { return nil }
        return Self(bytes: Array(bytes[(end + 1)...]), createdAt: time)
    }
}

/// A value that a secret had until it was removed or replaced from the trash.
package struct TrashedSecret: Sendable {
    package var name: String
    package var value: SecretValue

    /// When the value went to the trash, in seconds since 1970.
    package var time: Int64 { value.createdAt }
    /// Identifies the value among those of its secret.
    package var item: String { String(time) }
}

/// The secrets of one app, and the store changes that update them.
///
/// A revision pins the version of each secret that it uses. While the app uses a secret, the pinned version is the current
/// one, so a failed change returns to the earlier value. ``Tables/secrets`` has the current version of the other secrets.
package struct AppSecrets {
    /// How long an unused version is kept, in seconds. A deploy that is still pulling images may need it.
    private static let retention: Int64 = 3600
    /// The most versions that an app's secrets can have together.
    private static let maximumVersions = 500
    /// The most seconds between the removal of an app's first volume and that of its secrets, including clock skew.
    private static let removalTime: Int64 = 600
    /// The characters of generated values and versions.
    fileprivate static let alphabet: [UInt8] = Array("abcdefghijklmnopqrstuvwxyz234567".utf8)

    private let app: String
    private let desired: DesiredApp?
    private let store: any StoreBackend
    /// The current version of each secret, by name, including the ``changes``.
    package private(set) var versions: [String: String]
    /// The changes so far. The caller writes them in one transaction.
    package private(set) var changes: [StoreChange] = []

    /// - Parameter desired: the app's state; nil if the app does not exist.
    package init(of app: String, desired: DesiredApp?, in store: any StoreBackend) {
        self.app = app
        self.desired = desired
        self.store = store
        let rows = store.rows(in: Tables.secrets, under: app)
        versions = Dictionary(rows.map { ($0.key.child, $0.value) }) { first, _ in first }
        for (name, version) in (desired?.app.secretVersions ?? [:]).sorted(by: <) where versions[name] != version {
            if value(of: name, version: version) != nil {
                // Remember the pinned version for when the app is deleted or stops using the secret.
                changes.append(Tables.secrets.put(version, at: NestedKey(app, name)))
            } else if versions[name] == nil {
                continue
            }
            versions[name] = version
        }
    }

    /// A secret's value; nil if it was deleted or has not reached this node.
    package func value(of name: String, version: String?) -> SecretValue? {
        version.flatMap { store.secret(name, version: $0, of: app) }
    }

    /// The services that use a secret, including the old revisions of a rollout.
    package func users(of name: String) -> [String] {
        Set((desired?.specs ?? []).flatMap(\.services).filter { $0.secretVersions[name] != nil }.map(\.name)).sorted()
    }

    /// Gives a secret a new version, unless it already has this value.
    ///
    /// - Parameter now: seconds since 1970.
    package mutating func set(
        _ name: String,
        to bytes: [UInt8],
        now: Int64,
        random: inout RandomSource
    ) throws(StellarError) {
        guard value(of: name, version: versions[name])?.bytes != bytes else { return }
        let mark: String = Secret.text(of: bytes) == Secret.withoutLineEnding(bytes) ? "" : Secret.textMark
        try add(name, version: Self.text(random.bytes(8)) + mark, SecretValue(bytes: bytes, createdAt: now))
    }

    /// Generates the first value of a secret.
    ///
    /// The value is derived from the cluster's key. Nodes that generate it at the same time, or on both sides of a network
    /// partition, therefore agree, and no database is initialized with a password that is later replaced.
    package mutating func generate(_ name: String, key: GossipKey, now: Int64) throws(StellarError) {
        let seed = key.derived(for: "secret/\(app)/\(name)/\(store.get(app, from: Tables.secretSalts) ?? "")")
        let value = SecretValue(bytes: Array(Self.text(seed.derived(for: "value").bytes).utf8), createdAt: now)
        try add(name, version: Self.text(seed.derived(for: "version").bytes.prefix(8)), value)
    }

    /// Deletes all versions of a secret that no service uses.
    private mutating func delete(_ name: String, random: inout RandomSource) throws(StellarError) {
        let users = users(of: name).map { "\(app).\($0)" }.joined(separator: ", ")
        guard users.isEmpty else {
            let advice = "remove it from the app file and deploy first"
            throw StellarError(.failedPrecondition, "secret \(app).\(name) is used by \(users); \(advice)")
        }
        guard versions.removeValue(forKey: name) != nil else {
            throw StellarError(.notFound, "secret \(app).\(name) not found")
        }
        changes += store.entries(in: Tables.secretValues, prefix: "\(app)/\(name)/").map { StoreChange($0.key, nil) }
        changes.append(Tables.secrets.delete(NestedKey(app, name)))
        changes.append(Tables.secretSalts.put(Self.text(random.bytes(16)), at: app))
    }

    /// Permanently deletes a secret's values in the trash, and unless `isTrashOnly` is set, the secret itself.
    package mutating func purge(_ name: String, isTrashOnly: Bool, random: inout RandomSource) throws(StellarError) {
        let trashed: [StoreEntry] = store.entries(in: Tables.secretTrash, prefix: "\(app)/\(name)/")
        if isTrashOnly, trashed.isEmpty { throw notInTrash(name) }
        if !isTrashOnly, versions[name] != nil || trashed.isEmpty { try delete(name, random: &random) }
        changes += trashed.map { StoreChange($0.key, nil) }
    }

    /// Removes a secret that no service uses, and keeps its current value as long as the trash keeps a volume.
    package mutating func moveToTrash(_ name: String, now: Int64, random: inout RandomSource) throws(StellarError) {
        if let value = value(of: name, version: versions[name]) { try keepInTrash(value.bytes, of: name, now: now) }
        try delete(name, random: &random)
    }

    private mutating func keepInTrash(_ bytes: [UInt8], of name: String, now: Int64) throws(StellarError) {
        let rows = store.rows(in: Tables.secretTrash, under: app)
        guard rows.count < Self.maximumVersions else {
            let purge: Remedy = Remedy("secrets", "rm", "\(app).NAME", "--purge", "--trash-only")
            throw StellarError(.resourceExhausted, "the trash is full of secrets of \(app); to make room: \(purge)")
        }
        // An earlier removal's data may still need its own value.
        let time = rows.filter { $0.key.child.hasPrefix("\(name)/") }.map { $0.value.createdAt + 1 }.reduce(now, max)
        changes.append(
            Tables.secretTrash.put(SecretValue(bytes: bytes, createdAt: time), at: NestedKey(app, "\(name)/\(time)"))
        )
    }

    /// The values in the trash, sorted by name and then newest first. A value that has been brought back is left out, but
    /// its record stays until it expires, because a failed update or older data may need it again.
    package var trash: [TrashedSecret] {
        let all: [TrashedSecret] = store.rows(in: Tables.secretTrash, under: app).map {
            TrashedSecret(name: String($0.key.child.prefix { $0 != "/" }), value: $0.value)
        }
        return all.filter { $0.value.bytes != value(of: $0.name, version: versions[$0.name])?.bytes }
            .sorted { ($0.name, $1.time) < ($1.name, $0.time) }
    }

    /// Gives a secret a value from the trash. The value that this replaces goes to the trash.
    ///
    /// - Parameter item: a ``TrashedSecret/item``; nil for the value that was removed last.
    package mutating func setFromTrash(
        _ name: String,
        item: String?,
        now: Int64,
        random: inout RandomSource
    ) throws(StellarError) {
        guard let old = trash.first(where: { $0.name == name && item ?? $0.item == $0.item }) else {
            throw notInTrash(name)
        }
        if let current = value(of: name, version: versions[name]) { try keepInTrash(current.bytes, of: name, now: now) }
        try set(name, to: old.value.bytes, now: now, random: &random)
    }

    private func notInTrash(_ name: String) -> StellarError {
        let list: Remedy = Remedy("secrets", "list", "--trash", app)
        return StellarError(.notFound, "no matching value of secret \(app).\(name) in the trash (see: \(list))")
    }

    /// Brings back the secrets in the trash, except those that a service is using with another value. A value that this
    /// replaces goes to the trash.
    ///
    /// - Parameter removal: When the data that needs them was deleted, in seconds since 1970; nil for the latest secrets.
    package mutating func restoreFromTrash(
        near removal: Int64?,
        now: Int64,
        random: inout RandomSource
    ) throws(StellarError) -> (restored: [String], inUse: [String]) {
        func distance(of value: SecretValue) -> Int64 { abs(value.createdAt - (removal ?? .max / 2)) }
        let rows = store.rows(in: Tables.secretTrash, under: app).filter {
            // A secret may have been removed long after the data.
            $0.value.createdAt >= (removal ?? 0) - Self.removalTime
        }
        let byName = Dictionary(rows.map { (String($0.key.child.prefix { $0 != "/" }), $0.value) }) {
            distance(of: $1) < distance(of: $0) ? $1 : $0
        }
        var result: (restored: [String], inUse: [String]) = ([], [])
        for (name, old) in byName.sorted(by: { $0.key < $1.key }) {
            let current: SecretValue? = value(of: name, version: versions[name])
            guard current?.bytes != old.bytes else { continue }
            // The secret got a new value while the data was still in use.
            if let current, let removal, old.createdAt < removal, current.createdAt <= removal { continue }
            guard users(of: name).isEmpty else {
                result.inUse.append(name)
                continue
            }
            if let current { try keepInTrash(current.bytes, of: name, now: now) }
            try set(name, to: old.bytes, now: now, random: &random)
            result.restored.append(name)
        }
        return result
    }

    /// A URL-safe text with one character for each byte, which keeps five of its bits.
    package static func text(_ bytes: some Sequence<UInt8>) -> String {
        String(decoding: bytes.map { alphabet[Int($0 % 32)] }, as: UTF8.self)
    }

    private mutating func add(_ name: String, version: String, _ value: SecretValue) throws(StellarError) {
        if let problem = Secret.problem(withName: name) { throw StellarError(.invalidArgument, problem) }
        guard value.bytes.count <= Secret.maximumSize else {
            let size = "\(value.bytes.count) bytes; the limit is \(Secret.maximumSize)"
            throw StellarError(.invalidArgument, "secret \(app).\(name) is \(size)")
        }
        guard versions[name] != nil || versions.count < Secret.maximumCount else {
            let advice = "remove one with: \(Remedy("secrets", "rm", "\(app).NAME"))"
            throw StellarError(.resourceExhausted, "an app can have at most \(Secret.maximumCount) secrets; \(advice)")
        }
        let stored = store.rows(in: Tables.secretValues, under: app)
        let specs = store.liveReleases(of: app)?.flatMap(\.specs)
        let pinned = (specs ?? []).flatMap(\.services).map(\.secretVersions)
        let needed = Set(([versions] + pinned).joined().map { "\($0.key)/\($0.value)" })
        let expired = stored.filter {
            specs != nil && !needed.contains($0.key.child) && $0.value.createdAt < value.createdAt - Self.retention
        }
        guard stored.count - expired.count < Self.maximumVersions else {
            throw StellarError(.resourceExhausted, "the secrets of \(app) have changed too often; try again in an hour")
        }
        let key = NestedKey(app, "\(name)/\(version)")
        changes += expired.filter { $0.key != key }.map { Tables.secretValues.delete($0.key) }.filter {
            !changes.contains($0)
        }
        changes.append(Tables.secretValues.put(value, at: key))
        // If the app uses the secret, the new version becomes current only through a new revision.
        if desired?.app.secretVersions[name] == nil {
            changes.append(Tables.secrets.put(version, at: NestedKey(app, name)))
        }
        versions[name] = version
    }
}

extension StoreBackend {
    /// One version of an app's secret; nil if it was deleted or has not reached this node.
    package func secret(_ name: String, version: String, of app: String) -> SecretValue? {
        get(NestedKey(app, "\(name)/\(version)"), from: Tables.secretValues)
    }
}

/// The secret values that come with a command, and the sources of new ones.
package struct SecretInput: Sendable {
    /// The new values, by name.
    package var values: [String: [UInt8]]
    /// A key that all nodes have, and nobody else. If it is nil, generated values are random.
    package var clusterKey: GossipKey?
    package var random: RandomSource

    package init(values: [String: [UInt8]] = [:], clusterKey: GossipKey? = nil, random: RandomSource = .system) {
        self.values = values
        self.clusterKey = clusterKey
        self.random = random
    }
}

extension AppSecrets {
    /// Adds the values that a deploy uploads or generates, and returns its spec pinned to the current versions.
    ///
    /// - Parameter isRollback: if true, a deleted secret is not generated again.
    /// - Throws: if a service uses a secret that has no value, or if an empty upload would replace a value.
    package mutating func pin(_ spec: App, isRollback: Bool, input: SecretInput, now: Int64) throws(StellarError) -> App
    {
        var random = input.random
        for (name, bytes) in input.values.sorted(by: { $0.key < $1.key }) {
            if Secret.isBlank(bytes), let old = value(of: name, version: versions[name]), !Secret.isBlank(old.bytes) {
                let advice = "check its variable or file. If you no longer need it, remove it from the app"
                throw StellarError(.failedPrecondition, "secret \(app).\(name) would become empty; \(advice)")
            }
            try set(name, to: bytes, now: now, random: &random)
        }
        for (name, source) in spec.secrets.sorted(by: { $0.key < $1.key }) {
            guard source == .generate else {
                let advice = "deploy the file with sctl, or send the value in the request's \"secrets\""
                throw StellarError(
                    .invalidArgument,
                    "secrets.\(name): only sctl can read a file or a variable; \(advice)"
                )
            }
            // A pinned value that is missing here may still arrive, and must not be replaced.
            guard !isRollback, versions[name] == nil, desired?.app.secretVersions[name] == nil else { continue }
            try generate(name, key: input.clusterKey ?? GossipKey(using: &random), now: now)
        }
        let missing = Set(spec.services.flatMap(\.secretNames)).subtracting(versions.keys).sorted()
        guard missing.isEmpty else {
            let problems = missing.map {
                "secret \($0) is not set; set it with: \(Remedy("secrets", "set", "\(app).\($0)"))"
            }
            throw StellarError(.failedPrecondition, problems.joined(separator: "; "))
        }
        var pinned = spec.withoutSecretVersions
        pinned.pinSecrets(to: versions)
        return pinned
    }
}
