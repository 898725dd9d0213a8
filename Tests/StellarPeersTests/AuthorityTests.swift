import Logging
import NIOCore
import StellarAPI
import StellarGossip
import StellarRPC
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState
@testable import StellarSystem

/// Tests the cluster's CA and certificates, using OpenSSL.
@Suite struct AuthorityTests {
    @Test func createsClusterAndReloadsIdentity() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/pki"
            try expectNil(NodeIdentity(in: path))
            let founded = try NodeIdentity.found(node: "ctr 01, \"x\"", in: path)
            let read = try #require(try NodeIdentity(in: path))
            #expect(read.own == AccessIdentity(cluster: founded.own.cluster, role: .node, name: "ctr 01, \"x\""))
            let fingerprints = [read.fingerprint, founded.fingerprint]
            #expect(fingerprints[0] == fingerprints[1] && fingerprints[0].count == 64)
        }
    }

    @Test func errorNamesDamagedIdentityFile() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/pki"
            _ = try NodeIdentity.found(node: "a", in: path)
            try TemporaryDirectory.write("nonsense".utf8, to: "\(path)/node.pem")
            #expect(throws: StartError.self) { try NodeIdentity(in: path) }
        }
    }

    /// The public key comes from an unauthenticated client.
    @Test func issuesCertificatesOnlyForP256Keys() throws {
        let authority = try CertificateAuthority.make(cluster: "c1")
        let owner = AccessIdentity(cluster: "c1", role: .node, name: "a")
        let good = try KeyPair().publicKey
        try expectEqual(Certificate(pem: authority.issue(owner, publicKey: good, expiry: 1))?.uris, [owner.uri])
        let cut = Array(good.dropLast())
        let large = good + [UInt8](repeating: 0, count: 100_000)
        for bad in [[], [0], cut, large, [UInt8](repeating: 0x30, count: 91)] {
            #expect(throws: CertificateError.self) { try authority.issue(owner, publicKey: bad, expiry: 1) }
        }
    }

    /// A node's certificate is valid only in its own cluster and for its own name.
    @Test func nodesVerifyEachOtherByName() async throws {
        try await TemporaryDirectory.with { directory in
            let one = try NodeIdentity.found(node: "a", in: "\(directory)/a")
            let key = try KeyPair()
            let authority = try one.authority
            let other = try NodeIdentity.save(
                certificate: try authority.issue(
                    AccessIdentity(cluster: one.own.cluster, role: .node, name: "b"),
                    publicKey: key.publicKey,
                    expiry: one.expiry
                ),
                key: key.pem,
                authority,
                in: "\(directory)/b"
            )
            let stranger = try NodeIdentity.found(node: "a", in: "\(directory)/c")
            let service = RPCService(
                name: "test.T",
                methods: [.unary(bytes: "Who") { _, call in .init(string: call.caller.name) }]
            )
            let server = RPCServer(services: [service], configuration: .init(tls: one.server))
            let address = try await server.bind(.tcp(host: "127.0.0.1", port: 0))
            func call(_ identity: NodeIdentity, as name: String) async throws -> String {
                var tls = identity.client
                tls.serverURI = tls.serverURI.map { $0 + name }
                let client = RPCClient(address: address, configuration: .init(tls: tls))
                do {
                    let response = try await client.unary(RPCMethod("test.T", "Who"), .init())
                    await client.close()
                    return String(buffer: response)
                } catch {
                    await client.close()
                    throw error
                }
            }
            try await expectEqual(call(other, as: "a"), "node b")
            await #expect(throws: RPCError.self) { try await call(other, as: "b") }
            await #expect(throws: RPCError.self) { try await call(stranger, as: "a") }
            // Both clocks of a cluster were in 1970.
            let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            try other.renewIfDue(now: CertificateTime(own: 0, offsets: [.zero]), logger)
            await #expect(throws: RPCError.self) { try await call(other, as: "a") }
            try other.renewIfDue(now: other.clock.now, logger)
            try await expectEqual(call(other, as: "a"), "node b")
            await server.shutdown(grace: .zero)
        }
    }

    /// The holder of the CA's key can sign any name.
    @Test func aRestrictedPoolChecksTheKeyOfEachName() async throws {
        try await TemporaryDirectory.with { directory in
            let node = try NodeIdentity.found(node: "a", in: "\(directory)/a")
            let key = try KeyPair()
            let impostor = try NodeIdentity.save(
                certificate: try node.authority.issue(node.own, publicKey: key.publicKey, expiry: node.expiry),
                key: key.pem,
                node.authority,
                in: "\(directory)/b"
            )
            let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            let clients = await NodeClients(tls: node.client, isRemoved: { _ in false }, logger: logger).restricted {
                $0 == node.own && $1.keyFingerprint == node.fingerprint
            }
            let service = RPCService(name: "test.T", methods: [.unary(bytes: "Ping") { _, _ in .init() }])
            for (identity, isAccepted) in [(node, true), (impostor, false)] {
                let server = RPCServer(services: [service], configuration: .init(tls: identity.server))
                let address = try await server.bind(.tcp(host: "127.0.0.1", port: 0))
                let client = try await clients.client("\(address)", of: "a", limit: nil)
                let response = try? await client.rpc.unary(RPCMethod("test.T", "Ping"), .init())
                #expect((response != nil) == isAccepted)
                await server.shutdown(grace: .zero)
            }
            await clients.close()
        }
    }

    @Test func aNodeSavesOnlyOneUsableCA() async throws {
        try await TemporaryDirectory.with { directory in
            let node = try NodeIdentity.found(node: "a", in: "\(directory)/a")
            let (old, new) = (try node.authority, try CertificateAuthority.make(cluster: node.own.cluster))
            #expect(throws: (any Error).self) { try node.saveNext(.init(certificate: new.certificate, key: "")) }
            let nextKey = try node.nextKeyPair.publicKey
            try expectNotEqual(node.keyPair.publicKey, nextKey)
            try node.saveNext(new)
            #expect(throws: (any Error).self) { try node.saveNext(old) }
            try expectEqual(node.authority, old)
            await #expect(throws: CancellationError.self) {
                try await node.installNext { _, _ in throw CancellationError() }
            }
            try expectEqual(node.authority, old)
            try await node.installNext { _, _ in }
            try expectEqual(node.authority, new)
            try expectEqual(node.keyPair.publicKey, nextKey)
            try expectEqual(NodeIdentity(in: "\(directory)/a")?.fingerprint, node.fingerprint)
        }
    }

    @Test func oneWrongClockEndsNoLoginOnACorrectNode() {
        let ahead = Duration.seconds(400)
        #expect(CertificateTime(own: 100, offsets: [ahead]).forLogins == 100)
        #expect(CertificateTime(own: 100, offsets: [ahead, .zero]).forLogins == 100)
        // This is the wrong one.
        #expect(CertificateTime(own: 100, offsets: [ahead, ahead]).forLogins == 500)
    }

    @Test func renewsAtTwoThirdsOfLifetimeByMedianClock() {
        func isDue(day: Int64, others: [Int64] = []) -> Bool {
            CertificateTime(own: day * 86_400, offsets: others.map { .seconds(($0 - day) * 86_400) }).isDue(
                130 * 86_400
            )
        }
        #expect(!isDue(day: 100) && !isDue(day: 119) && isDue(day: 120) && isDue(day: 500))
        #expect(!isDue(day: 900, others: [100, 100]) && isDue(day: 0, others: [120]))
        // Either the certificate expires implausibly late, or this clock is wrong.
        #expect(!isDue(day: 0) && isDue(day: 0, others: [0]))
    }

    @Test func keyProofIsBoundToNameHostAndMetadata() throws {
        let (key, host) = (try KeyPair(), try #require(WireAddress(text: "10.0.0.1")))
        let announcement = NodeAnnouncement(address: "10.0.0.1:9000")
        let plain = try announcement.metadata().bytes
        let signed = try KeyProof.append(to: plain, of: "a", at: host, key: key)
        #expect(
            NodeAnnouncement(metadata: signed) == announcement && signed.count <= plain.count + KeyProof.maximumBytes
        )
        func accepts(_ metadata: [UInt8], _ name: String = "a", at text: String = "10.0.0.1") -> Bool {
            let claim = Alive(
                node: name,
                incarnation: 1,
                address: WireAddress(text: text) ?? host,
                port: 1,
                metadata: metadata,
                versions: nil
            )
            return KeyProof.accepts(claim, keys: [key.publicKey])
        }
        #expect(accepts(signed) && accepts(signed, at: "::ffff:10.0.0.1"))
        #expect(
            !accepts(plain) && !accepts(signed + plain) && !accepts(signed, "b") && !accepts(signed, at: "10.0.0.2")
        )
        #expect(!accepts(try KeyProof.append(to: plain, of: "a", at: host, key: KeyPair())))
        for index in signed.indices {
            var changed = signed
            changed[index] ^= 1
            #expect(!accepts(changed) && !accepts(Array(signed.prefix(index))))
        }
    }
}
