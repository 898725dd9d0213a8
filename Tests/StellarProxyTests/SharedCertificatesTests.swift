import Logging
import StellarGossip
import StellarStore
import StellarSystem
import StellarTestKit
import StoreFakes
import Synchronization
import Testing

@testable import StellarProxy
@testable import StellarState

/// Tests sharing Caddy's storage between nodes.
@Suite struct SharedCertificatesTests {
    private static let root = place("pki/authorities/local")
    private static let host = place("certificates/ca/shop.org")
    private static let challenge = place("acme/ca/challenge_tokens/shop.org.json")
    private static let day: Int64 = 86400 * 1_000_000_000
    private static let now = 1000 * day

    private static func place(_ path: String) -> SharedStoragePath {
        guard let place = SharedStoragePath(path) else { preconditionFailure(path) }
        return place
    }

    private static func certificates(
        in storage: CaddyStorage,
        store: any StoreBackend,
        keys: @escaping @Sendable () async -> [GossipKey]
    ) -> SharedCertificates {
        SharedCertificates(storage: storage, store: store, keys: keys, nodes: { ["n"] }, logger: Logger(label: "test"))
    }

    @Test(arguments: [
        ("pki/authorities/local", SharedStoragePath.Kind.authority), ("acme/ca/users/default", .account),
        ("acme/ca/challenge_tokens/a.org.json", .challenge), ("certificates/ca/a.org", .certificate),
        // These are signed locally by each node, or are not Caddy's directories.
        ("certificates/local/a.test", nil), ("pki/authorities/other", nil), ("locks/a.lock", nil), ("", nil),
        ("certificates/ca", nil), ("certificates/ca/a.org/b", nil), ("certificates/../../etc", nil),
        ("certificates/ca/.new", nil), ("certificates//a.org", nil), ("/certificates/ca/a.org", nil),
    ])
    func onlyKnownStoragePathsAreShared(path: String, kind: SharedStoragePath.Kind?) {
        #expect(SharedStoragePath(path)?.kind == kind)
    }

    /// Days before now.
    @Test(
        arguments: [
            (Self.host, 1, nil, [SharingStep.share(Self.host)]), (Self.host, nil, 1, [.take(Self.host)]),
            (Self.host, 1, 1, []), (Self.host, 1, 2, [.share(Self.host)]), (Self.host, 2, 1, [.take(Self.host)]),
            // The older CA wins, because users already trust it.
            (Self.root, 2, 1, [.share(Self.root)]), (Self.root, 1, 2, [.take(Self.root)]),
            (Self.root, 900, nil, [.share(Self.root)]),
            // Written while a clock was a year ahead.
            (Self.host, 1, -365, [.share(Self.host)]), (Self.host, -365, 1, [.take(Self.host)]),
            (Self.host, -365, nil, [.share(Self.host)]), (Self.host, -365, -365, []),
            // Expired files are removed.
            (Self.host, 500, nil, []), (Self.host, 500, 500, [.forget(Self.host)]),
            (Self.host, 500, 1, [.take(Self.host)]),
            (Self.challenge, 1, 1, [.remove(Self.challenge), .forget(Self.challenge)]),
        ] as [(SharedStoragePath, Int64?, Int64?, [SharingStep])]
    )
    func syncStepsConvergeStorageAndStore(place: SharedStoragePath, own: Int64?, shared: Int64?, steps: [SharingStep]) {
        func dates(_ days: Int64?) -> [SharedStoragePath: Int64] {
            days.map { [place: Self.now - $0 * Self.day] } ?? [:]
        }
        #expect(SharingStep.steps(here: dates(own), shared: dates(shared), now: Self.now) == steps)
    }

    @Test func aStagingChallengeAlsoGoesWhereCaddyLooksForIt() {
        let staging = Self.place("acme/acme-staging-v02.api.letsencrypt.org-directory/challenge_tokens/shop.org.json")
        #expect(
            staging.withoutStaging?.path == "acme/acme-v02.api.letsencrypt.org-directory/challenge_tokens/shop.org.json"
        )
        #expect(Self.challenge.withoutStaging == nil)
    }

    @Test func oneNodeOrdersForEachHost() {
        let (hosts, nodes) = (Set((0..<90).map { "\($0).org" }), ["a", "b", "c"])
        var orders = ["a": CertificateOrders(), "b": CertificateOrders(), "c": CertificateOrders()]
        for turn in 0..<4 as Range<Int64> {
            var counts: [String: Int] = [:]
            for node in nodes {
                let now = turn * CertificateOrders.turn
                guard let plan = orders[node]?.plan(hosts, nodes: nodes, own: node, now: now) else { continue }
                #expect(plan.orders.union(plan.waits) == hosts && plan.orders.isDisjoint(with: plan.waits))
                for host in plan.orders { counts[host, default: 0] += 1 }
                // Caddy may have lost it.
                for (seconds, isRepeated) in [(1, false), (60, true), (61, false), (120, true), (180, false)] {
                    let later = orders[node]?.plan(hosts, nodes: nodes, own: node, now: now + Int64(seconds)).orders
                    #expect(later == (isRepeated ? plan.orders : []), "after \(seconds) seconds")
                }
                #expect((15...45).contains(plan.orders.count), "\(node) orders \(plan.orders.count) of 90")
            }
            #expect(counts.values.allSatisfy { $0 == 1 } && counts.count == hosts.count)
        }
        // Alone, or unknown to the others.
        #expect(orders["a"]?.plan(["x.org"], nodes: [], own: "a", now: 0) == .init(orders: ["x.org"]))
        orders["a"]?.reset()
        #expect(orders["a"]?.plan(["x.org"], nodes: ["a"], own: "a", now: 0) == .init(orders: ["x.org"]))
    }

    /// Runs two nodes whose orders never finish, and returns their attempts. The second node starts four seconds later.
    private func attempts(for host: String, during times: Range<Int64>) -> [(node: String, time: Int64)] {
        let nodes = ["node-0", "node-1"]
        return zip(nodes, [0, 4] as [Int64]).flatMap { node, delay in
            var orders = CertificateOrders()
            return stride(from: times.lowerBound + delay, to: times.upperBound, by: 2)
                .filter { !orders.plan([host], nodes: nodes, own: node, now: $0).orders.isEmpty }
                .map { (node: node, time: $0) }
        }
    }

    /// At this quarter of an hour, the turn for one.org passes from node-1 to node-0.
    private static let turnChange: Int64 = 1_798_922_700

    @Test func theFirstOrderIsNeitherRepeatedNorDelayedByTheClock() {
        for start in Self.turnChange - 40...Self.turnChange + 40 {
            let times = attempts(for: "one.org", during: start..<start + 50).map(\.time)
            #expect(times == [start] || times == [start + 4])
        }
    }

    /// A visitor can start an order in the last second of a turn.
    @Test func theNextNodeWaitsForItsPredecessor() throws {
        let change = Self.turnChange
        let all = attempts(for: "one.org", during: change - 800..<change + 60)
        #expect(all.filter { $0.time < change }.max { $0.time < $1.time }?.node == "node-1")
        let next = try #require(all.first { $0.time >= change })
        #expect(next.node == "node-0" && next.time == change - 2 + CertificateOrders.handover)
    }

    @Test func ordersStartAtOnceWhenANodeJoinsOrFails() {
        let hosts = Set((0..<20).map { "\($0).org" })
        var old = CertificateOrders()
        var new = CertificateOrders()
        for now: Int64 in [9000, 9400, 9460, 9520] { _ = old.plan(hosts, nodes: ["a"], own: "a", now: now) }
        let first = old.plan(hosts, nodes: ["a", "b"], own: "a", now: 9800)
        let second = new.plan(hosts, nodes: ["a", "b"], own: "b", now: 9800)
        #expect(first.orders == second.waits && first.waits == second.orders && !second.waits.isEmpty)
        #expect(new.plan(hosts, nodes: ["b"], own: "b", now: 9802) == .init(orders: second.waits))
    }

    /// Two nodes whose stores sync instantly.
    @Test func filesAreReplicatedToAllNodes() async throws {
        let (key, other) = (try #require(GossipKey(Array(0..<16))), try #require(GossipKey(Array(1..<33))))
        let keys = Mutex([key])
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: "\(directory)/db")
            let store = try await ReplicatedStore.alone(database, node: "n")
            func node(_ name: String) -> (storage: CaddyStorage, certificates: SharedCertificates) {
                let storage = CaddyStorage(directory: "\(directory)/\(name)")
                let certificates = Self.certificates(in: storage, store: store) { keys.withLock { $0 } }
                return (storage, certificates)
            }
            let (a, b) = (node("a"), node("b"))
            let day: Int64 = 86400 * 1_000_000_000
            let files = SharedFiles(
                written: WallClock.nanoseconds() - day,
                texts: ["shop.org.crt": "certificate", "shop.org.key": "secret", "shop.org.json": "{}"]
            )
            let root = SharedFiles(written: files.written, texts: ["root.crt": "first", "root.key": "x"])
            try a.storage.write(files, to: Self.host)
            try a.storage.write(root, to: Self.root)
            // This one is newer, so it loses.
            try b.storage.write(
                .init(written: root.written + 1, texts: ["root.crt": "b", "root.key": "b"]),
                to: Self.root
            )
            await expectEqual(a.certificates.synchronize(), false)
            await expectEqual(b.certificates.synchronize(), false)
            #expect(b.storage.read(Self.root) != root)
            await b.certificates.retry()
            await expectEqual(b.certificates.synchronize(), true)
            #expect(b.storage.read(Self.host) == files && b.storage.read(Self.root) == root)
            await expectEqual(b.certificates.synchronize(), false)
            // The store has no plaintext.
            let entry = try #require(store.get(Self.host.path, from: Tables.proxyFiles))
            #expect(!String(decoding: entry, as: UTF8.self).contains("secret"))

            // Renewed by the other node, under the cluster's next key.
            keys.withLock { $0 = [other, key] }
            let renewed = SharedFiles(written: files.written + 1, texts: files.texts.mapValues { $0 + "2" })
            try b.storage.write(renewed, to: Self.host)
            _ = await b.certificates.synchronize()
            _ = await a.certificates.synchronize()
            #expect(a.storage.read(Self.host) == renewed)

            // Without a gossip key, nothing is shared.
            keys.withLock { $0 = [] }
            try a.storage.write(files, to: Self.place("certificates/ca/own.org"))
            _ = await a.certificates.synchronize()
            #expect(store.get("certificates/ca/own.org", from: Tables.proxyFiles) == nil)
            await database.close()
        }
    }

    /// Proxies can start simultaneously, and file timestamps have a resolution of a few milliseconds.
    @Test func oneOfTwoCAsWithEqualTimestampsWins() async throws {
        let key = try #require(GossipKey(Array(0..<16)))
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: "\(directory)/db")
            let store = try await ReplicatedStore.alone(database, node: "n")
            let storages = ["a", "b"].map { CaddyStorage(directory: "\(directory)/\($0)") }
            let written = WallClock.nanoseconds()
            for storage in storages {
                let texts = ["root.crt": storage.directory, "root.key": "x"]
                try storage.write(SharedFiles(written: written, texts: texts), to: Self.root)
                let certificates = Self.certificates(in: storage, store: store) { [key] }
                await certificates.retry()
                await expectEqual(certificates.synchronize(), (storage.directory != storages[0].directory))
                await expectEqual(certificates.synchronize(), false)
            }
            #expect(storages[0].read(Self.root) == storages[1].read(Self.root))
            await database.close()
        }
    }

    @Test(
        arguments: [
            ("", 60 * 86400), (#""_selectedTime": "0001-01-01T00:00:00Z""#, 60 * 86400),
            (#""_selectedTime": "1970-01-02T00:00:00Z""#, 86400 - 600),
            (
                #""_selectedTime": "1970-01-02T00:00:00Z", "_retryAfter": "1970-01-01T07:00:00.123456789+01:00""#,
                6 * 3600
            ),
        ] as [(String, Int64)]
    )
    func aNodeIsElectedBeforeCaddyCanOrder(fields: String, firstOrder: Int64) {
        let metadata = #"{"issuer_data": {"renewal_info": {\#(fields)}}}"#
        #expect(
            RenewalSchedule(start: 0, expiry: 90 * 86400, metadata: Array(metadata.utf8)).election == firstOrder - 60
        )
    }

    /// One node rewrites the old certificate's metadata just after another has renewed it.
    @Test(arguments: [[0, 1, 0], [1, 0, 1]]) func theLaterCertificateWins(order: [Int]) async throws {
        let key = try #require(GossipKey(Array(0..<16)))
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: "\(directory)/db")
            let store = try await ReplicatedStore.alone(database, node: "n")
            let storages = ["old", "new"].map { CaddyStorage(directory: "\(directory)/\($0)") }
            let authority = try await TestAuthority(directory: directory)
            var written = WallClock.nanoseconds()
            for storage in storages {
                // A certificate's start has a resolution of one second.
                try await Task.sleep(for: .seconds(1))
                let path = try await authority.issue("shop", for: .server).certificate
                let texts = ["shop.org.crt": ProcFile.read(path) ?? "", "shop.org.key": "x", "shop.org.json": "{}"]
                written -= 1000
                try storage.write(SharedFiles(written: written, texts: texts), to: Self.host)
            }
            let renewed = try #require(storages[1].read(Self.host)).texts
            let nodes = storages.map {
                Self.certificates(in: $0, store: store) { [key] }
            }
            for index in order { _ = await nodes[index].synchronize() }
            #expect(storages.allSatisfy { $0.read(Self.host)?.texts == renewed })
            for isRequested in [true, false] { await expectEqual(nodes[0].takeRestartRequest(), isRequested) }
            await expectEqual(nodes[1].takeRestartRequest(), false)
            await database.close()
        }
    }

    @Test(arguments: [false, true]) func sharedFilesWaitWhileCaddyRenewsTheCertificate(isSaving: Bool) async throws {
        let key = try #require(GossipKey(Array(0..<16)))
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: "\(directory)/db")
            let store = try await ReplicatedStore.alone(database, node: "n")
            let storages = ["renewing", "waiting"].map { CaddyStorage(directory: "\(directory)/\($0)") }
            for (index, storage) in storages.enumerated() {
                let texts = ["shop.org.crt": "x", "shop.org.key": "x", "shop.org.json": "\(index)"]
                try storage.write(SharedFiles(written: WallClock.nanoseconds(), texts: texts), to: Self.host)
            }
            let nodes = storages.map {
                Self.certificates(in: $0, store: store) { [key] }
            }
            _ = await nodes[1].synchronize()
            let locks = "\(directory)/renewing/locks"
            storages[0].lock("shop.org", now: 0)
            try TemporaryDirectory.write("{}".utf8, to: "\(locks)/issue_cert_shop.org.lock")
            let folder = "\(directory)/renewing/\(Self.host.path)"
            if isSaving { try TemporaryDirectory.write([], to: "\(folder)/123456") }
            for metadata in ["0", "1"] {
                _ = await nodes[0].synchronize()
                #expect(ProcFile.read("\(folder)/shop.org.json") == metadata)
                TemporaryDirectory.remove(locks)
            }
            await database.close()
        }
    }

    /// The file keeps its modification time when it gets its name, so the complete set would never be shared.
    @Test func aTemporaryFileDoesNotCompleteACertificate() async throws {
        try await TemporaryDirectory.with { directory in
            let storage = CaddyStorage(directory: directory)
            let texts = ["shop.org.crt": "x", "shop.org.key": "x", "123456": "{}"]
            try storage.write(SharedFiles(written: Self.now, texts: texts), to: Self.host)
            #expect(storage.written().isEmpty)
        }
    }

    @Test func aRehearsalKeepsCaddyFromOrdering() async throws {
        let key = try #require(GossipKey(Array(0..<16)))
        try await TemporaryDirectory.with { directory in
            let database = try await Database.open(path: "\(directory)/db")
            let store = try await ReplicatedStore.alone(database, node: "n")
            var settings = BackupSettings(location: BackupLocation(url: "/backups", password: "x"), series: 1)
            settings.isRehearsal = true
            try await store.write([Tables.backupSettings.put(settings, at: .only)])
            let certificates = Self.certificates(in: CaddyStorage(directory: directory), store: store) { [key] }
            await certificates.plan(["shop.org"], authority: "ca")
            #expect(ProcFile.read("\(directory)/locks/issue_cert_shop.org.lock") != nil)
            await database.close()
        }
    }

    /// Caddy reads its lock as JSON, and waits while it is fresh.
    @Test func lockOfAnotherHolderIsLeftAlone() async throws {
        try await TemporaryDirectory.with { directory in
            let storage = CaddyStorage(directory: directory)
            let file = "\(directory)/locks/issue_cert_shop.org.lock"
            storage.lock("shop.org", now: 1_700_000_000)
            storage.unlock(except: ["shop.org"])
            let lock = try #require(ProcFile.read(file))
            #expect(lock.contains(#""updated":"2023-11-1"#))
            // Caddy refreshes the lock as if it were its own.
            let refreshed = lock.prefix { $0 != "," } + #","updated":"2023-11-14T22:13:25.5Z"}"#
            try TemporaryDirectory.write(refreshed.utf8, to: file)
            storage.unlock(except: [])
            #expect(ProcFile.read(file) == nil)
            try TemporaryDirectory.write(#"{"created":"2023-11-14T22:13:20Z"}"#.utf8, to: file)
            storage.lock("shop.org", now: WallClock.now())
            storage.unlock(except: [])
            #expect(ProcFile.read(file) == #"{"created":"2023-11-14T22:13:20Z"}"#)
            #expect(!storage.isOrdering("shop.org", now: WallClock.now() + 120))
        }
    }

    @Test func caDirectoryNameIsDerivedFromItsURL() {
        #expect(ACMEAuthority().folder == "acme-v02.api.letsencrypt.org-directory")
        #expect(ACMEAuthority(directory: "https://127.0.0.1:14000/dir/").folder == "127.0.0.1-14000-dir")
    }
}
