import FoundationEssentials
import SeededRandom
import StellarAPI
import StellarCore
import StellarPlanning
import StellarPlatform
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState

/// Tests tokens, admission codes, and the limits of the `deploy` role.
@Suite struct AdmissionTests {
    @Test func joinTokenRoundTrips() throws {
        let authority = try CertificateAuthority.make(cluster: "c1")
        let token = JoinToken(authority: authority)
        #expect(token.text.count == 62)
        try expectEqual(JoinToken(token.text + "\n"), token)
        #expect(token.isFor(authority))
        #expect(!token.isFor(try CertificateAuthority.make(cluster: "c1")))
        #expect(!token.text.contains(token.hash.hexadecimal))
    }

    /// Uses a token of the previous CA that was rewritten for the current one.
    @Test func tokenIsInvalidAfterCARotation() throws {
        let (old, new) = (try CertificateAuthority.make(cluster: "c1"), try CertificateAuthority.make(cluster: "c1"))
        let token = JoinToken(authority: old)
        let known = try #require(Base32.bytes(token.text.dropFirst(5).dropLast()))
        let body = Base32.text(known.prefix(20) + new.fingerprint.prefix(15))
        let forged = try JoinToken("stl1-" + body + Base32.text(Digest.sha256(Array(body.utf8))).prefix(1))
        #expect(forged.id == token.id && forged.isFor(new))
        #expect(forged.hash != token.hash)
    }

    @Test func detectsTyposInToken() throws {
        let text = Array(JoinToken(authority: try CertificateAuthority.make(cluster: "c1")).text)
        var found = 0
        for index in 5..<text.count {
            var wrong = text
            wrong[index] = text[index] == "7" ? "8" : "7"
            if (try? JoinToken(String(wrong))) == nil { found += 1 }
        }
        // One in 32 typos produces the same check character.
        #expect(found > 45)
        for extra in "0123456789abcdefghjkmnpqrstvwxyz" {
            #expect(throws: RPCError.self) { try JoinToken(String(text + [extra])) }
        }
        for other in [
            "", "stl1-", "stl1-0", String(text.dropLast()), "stl2-" + String(text.dropFirst(5)),
        ] {
            #expect(throws: RPCError.self) { try JoinToken(other) }
        }
    }

    @Test func base32AcceptsHandTypedInput() {
        #expect(Base32.text([0xff, 0, 0x12, 0x34, 0x56]) == "zw014d2p")
        #expect(Base32.bytes("ZWOI4D2P") == [0xff, 0, 0x12, 0x34, 0x56])
        #expect(Base32.bytes("u") == nil)
        #expect(Base32.bytes("") == [])
    }

    @Test func malformedInputIsRejected() {
        var random = SplitMix64(seed: 7)
        for _ in 0..<2000 {
            let bytes = (0..<Int.random(in: 0...140, using: &random)).map { _ in
                UInt8.random(in: .min ... .max, using: &random)
            }
            #expect(throws: CertificateError.self) { try PublicKey(bytes) }
            #expect(throws: RPCError.self) { try JoinToken("stl1-" + Base32.text(bytes)) }
            #expect(Certificate(pem: String(decoding: bytes, as: UTF8.self)) == nil)
        }
    }

    /// A man in the middle has a different key, a different CA, or both.
    @Test func admissionCodeDependsOnKeyCAAndNonces() throws {
        let (authority, other) = (
            try CertificateAuthority.make(cluster: "c1"), try CertificateAuthority.make(cluster: "c1")
        )
        let nonces = (host: AdmissionCode.nonce(), node: AdmissionCode.nonce())
        let code = AdmissionCode(authority: authority, publicKey: [1], nonces: nonces)
        #expect(code == AdmissionCode(authority: authority, publicKey: [1], nonces: nonces))
        #expect(code != AdmissionCode(authority: other, publicKey: [1], nonces: nonces))
        #expect(code != AdmissionCode(authority: authority, publicKey: [2], nonces: nonces))
        #expect(code != AdmissionCode(authority: authority, publicKey: [1], nonces: (nonces.node, nonces.host)))
        #expect(code.text.count == 9)
        #expect(code.matches(code.text.lowercased()) && code.matches(code.text.filter { $0 != "-" } + " "))
        #expect(!code.matches("") && !code.matches("0000-0000"))
    }

    private func isRefused(_ change: (inout Service) -> Void, mounts: [String] = []) -> Bool {
        var service = Service(name: "web", image: "nginx")
        change(&service)
        let requester = Requester(role: .deploy, policy: PrivilegePolicy(allowedMounts: mounts))
        return (try? requester.checkAccess(to: App(name: "shop", services: [service]))) == nil
    }

    @Test func deployRoleCannotEscalateToRoot() {
        #expect(!isRefused { _ in })
        #expect(isRefused { $0.api = .view })
        #expect(isRefused { $0.privileged = true })
        #expect(isRefused { $0.capabilities.add = ["CAP_SYS_ADMIN"] })
        #expect(isRefused { $0.sysctls = ["net.ipv4.conf.eth0.proxy_arp_pvlan": "1"] })
        #expect(!isRefused { $0.sysctls = ["net.core.somaxconn": "4096"] })
        #expect(isRefused { $0.runtime = "/bin/sh" })
        #expect(isRefused { $0.resources.outOfMemoryScore = -1 })
        #expect(isRefused { $0.mounts = [Mount(source: "/", destination: "/host")] })
        #expect(isRefused { $0.mounts = [Mount(type: "proc", destination: "/p")] })
        #expect(isRefused { $0.mounts = [Mount(type: "tmpfs", source: "/", destination: "/h", options: ["rbind"])] })
        #expect(isRefused { $0.endpoints = [endpoint { $0.headers = ["X": "{file./etc/shadow}"] }] })
        let website = endpoint {
            $0.redirect = "https://example.com"
            $0.forwardAuth = .init(service: "login", port: 80, path: "/verify")
            $0.maintenancePage = "<p>{file./etc/shadow}"
            $0.policy = .cookie
        }
        #expect(!isRefused { $0.endpoints = [website] })
        #expect(!isRefused { $0.endpoints = [endpoint { $0.headers = ["X": "{http.request.host}"] }] })
        #expect(!isRefused { $0.mounts = [Mount(type: "tmpfs", destination: "/t")] })
    }

    @Test(arguments: ["/dev", "//dev/./pts/", "/dev/shm/link", "/proc", "/proc/sys", "/sys", "/sys/fs/cgroup"])
    func deployRoleCannotMountOverKernelDirectories(destination: String) {
        #expect(isRefused { $0.volumes = [Volume(name: "data", destination: destination)] })
        #expect(isRefused { $0.mounts = [Mount(type: "tmpfs", destination: destination)] })
        #expect(isRefused({ $0.mounts = [Mount(source: "/srv", destination: destination)] }, mounts: ["/srv"]))
        #expect(!isRefused { $0.volumes = [Volume(name: "data", destination: "/devices" + destination)] })
        #expect(!isRefused { $0.mounts = [Mount(type: "tmpfs", destination: "/dev/shm/")] })
    }

    @Test func deployRoleMountsOnlyAllowedPaths() {
        func isRefused(_ source: String) -> Bool {
            self.isRefused({ $0.mounts = [Mount(source: source, destination: "/d")] }, mounts: ["/srv/apps/"])
        }
        #expect(!isRefused("/srv/apps") && !isRefused("/srv/apps/"))
        #expect(isRefused("/srv") && isRefused("/srv/apps2") && isRefused("/srv/apps/../../etc"))
        // Another app may have made it a link to the whole host.
        #expect(isRefused("/srv/apps/shop"))
    }

    private func endpoint(_ change: (inout Endpoint.HTTP) -> Void) -> Endpoint {
        var (endpoint, options) = (
            Endpoint(service: "http", protocol: .http, host: "a.test", port: 80), Endpoint.HTTP()
        )
        change(&options)
        endpoint.http = options
        return endpoint
    }

    @Test func viewRoleCannotSeeEnvironmentPasswordsOrHeaders() throws {
        var service = Service.sample("web")
        let secret = ["a": "secret"]
        let users = ["a": "$2a$14$secret" + String(repeating: "x", count: 47)]
        service.endpoints = [
            endpoint {
                ($0.users, $0.headers, $0.proxyUpstreamHeaders, $0.directives) = (users, secret, secret, ["secret"])
            }
        ]
        service.process.env = ["A=secret"]
        service.healthCheck = HealthCheck(probe: .http(.init(port: 80, headers: secret)))
        var app = ApplicationApp()
        app.replicas = [RuntimeReplica(service), RuntimeReplica(service)]
        app.definition = ApplicationCreateRequest(App(name: "shop", services: [service]))
        try expectValue(app.serializedBytes() as [UInt8]) { $0.contains("secret".utf8) }
        try expectValue(app.withoutSecrets.serializedBytes() as [UInt8]) { !$0.contains("secret".utf8) }
        #expect(app.withoutSecrets.replicas.map { $0.endpoints.map(\.host) } == [["a.test"], ["a.test"]])
        #expect(app.withoutSecrets.definition.decodedSpec?.services.first?.endpoints.map(\.host) == ["a.test"])

        // A spec that cannot be decoded cannot be redacted either.
        app.replicas[0].spec += "}"
        app.definition.spec += "}"
        try expectValue(app.withoutSecrets.serializedBytes() as [UInt8]) { !$0.contains("secret".utf8) }
    }

    @Test func joinRateLimitIsPerAddress() {
        var rate = JoinRate()
        let now = ContinuousClock.now
        let flood = (0..<5000).count { _ in rate.allows("a", now: now) }
        let others = (0..<2000).count { rate.allows("host \($0)", now: now) }
        let later = rate.allows("a", now: now + JoinRate.window)
        #expect(flood == JoinRate.maximumOfAddress && flood + others == JoinRate.maximum && later)
    }
}
