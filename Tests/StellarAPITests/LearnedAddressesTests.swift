import StellarRPC
import SwiftProtobuf
import Testing

@testable import StellarAPI

@Suite(.timeLimit(.minutes(5)))
struct LearnedAddressesTests {
    private static let file =
        "stellar cluster: c\naddress: 10.0.0.1:9000\ndomain: a.test\n-----BEGIN PRIVATE KEY-----\n"

    private func listing(_ addresses: [String] = [], ssh: [String: String] = [:]) -> AccessAddressesResponse {
        var response = AccessAddressesResponse()
        response.cluster = "c"
        response.addresses = addresses
        for (name, host) in ssh {
            var node = AccessNodeEntry()
            node.name = name
            node.ssh = host
            response.nodes.append(node)
        }
        return response
    }

    @Test func loginFollowsTheCluster() throws {
        let login = try #require(LoginFile(Self.file))
        var learned = LearnedAddresses()
        func candidates() -> [String] { learned.candidates(for: login, domains: ["*.x", "b.test"]).map(\.description) }
        #expect(candidates() == ["10.0.0.1:9000", "b.test:9000", "a.test:9000"])
        learned.update(with: listing(["10.0.0.2:9000", "unix:///run/x", "10.0.0.3:9000"]), from: "10.0.0.3:9000")
        #expect(candidates() == ["10.0.0.3:9000", "10.0.0.2:9000", "b.test:9000", "a.test:9000"])
        learned.isRehearsal = true
        #expect(candidates() == ["10.0.0.3:9000", "10.0.0.2:9000"])
    }

    @Test func ownSSHAddressesComeFirstUnlessTheirNodeWasRemoved() throws {
        let own = ["a": "ssh://a", "b": "ssh://me@b", "d": "ssh://d"].compactMapValues { SSHHost($0) }
        var learned = LearnedAddresses()
        learned.update(with: listing(ssh: ["b": "ssh://root@b", "c": "ssh://$(x)", "d": ""]), from: "ssh://d")
        let hosts = learned.candidates(startingWith: try #require(own["a"]), own: own)
        #expect(hosts.map(\.description) == ["ssh://d", "ssh://me@b", "ssh://root@b"])
        #expect(learned.addressesToShare(own: own) == ["d": "ssh://d"])
    }

    @Test(arguments: ["ssh://u@-oX", "ssh://`id`@h", "ssh://h;x", "ssh://%d", "ssh://h/run/docker.sock", "ssh://@h"])
    func unsafeSSHAddressIsRefused(text: String) { #expect(SSHHost(untrusted: text) == nil) }

    @Test func raceDoesNotWaitForSilentCandidate() async throws {
        let race = StaggeredRace<Int>(headStart: .seconds(3600), sleep: { _ in })
        let winner = try await race.run(count: 3) { index in
            if index == 0 { try await Task.sleep(for: .seconds(3600)) }
            if index == 1 { throw CancellationError() }
            return index
        } discard: { _ in
        }
        #expect(winner == 2)
    }
}
