import FoundationEssentials
import Testing

@testable import StellarNet

struct PasswordGateTests {
    private static let hash = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"

    private func attempt(_ password: String, from client: String = "a") -> PasswordQueue.Attempt {
        PasswordQueue.Attempt(
            client: client,
            customer: client,
            password: Array(password.utf8),
            hash: Array(Self.hash.utf8),
            site: Array(Self.hash.utf8)
        )
    }

    private func parse(_ credentials: String..., client: String = "192.0.2.1") -> PasswordQueue.Attempt? {
        let lines =
            [
                "GET / HTTP/1.1", "Stellar-Accounts: \(PasswordGate.accounts(["me": Self.hash]))",
                "Stellar-Client: \(client)",
            ]
            + credentials.map { "Authorization: Basic \(Data($0.utf8).base64EncodedString())" }
        return PasswordGate.attempt(in: Array((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8))
    }

    @Test func checksBcryptHashes() {
        for prefix in ["$2a", "$2b", "$2y"] {
            let hash = Array((prefix + Self.hash.dropFirst(3)).utf8)
            #expect(PasswordGate.matches(Array("secret".utf8), hash: hash))
            #expect(!PasswordGate.matches(Array("Secret".utf8), hash: hash))
        }
        #expect(!PasswordGate.matches([], hash: Array("$2a$04$".utf8)))
    }

    @Test func readsExactlyOnePassword() {
        #expect(parse("me:secret") == attempt("secret", from: "192.0.2.1"))
        #expect(parse("you:secret")?.isKnownUser == false)
        #expect(parse() == nil)
        #expect(parse("me:secret", "me:other") == nil)
        #expect(parse("me:secret\0more") == nil)
        #expect(parse("me:x", client: "2001:db8::1") == parse("me:x", client: "2001:db8::2"))
        let (own, neighbor) = (parse("me:x", client: "2001:db8::1"), parse("me:x", client: "2001:db8:0:1::1"))
        #expect(own != neighbor && own?.customer == neighbor?.customer)
        #expect(own?.customer != parse("me:x", client: "2001:db8:1::1")?.customer)
    }

    @Test func oneClientCannotFillTheQueue() {
        var queue = PasswordQueue(parallelism: 2)
        let effects = (0..<100).flatMap { queue.request($0, attempt("\($0)")) }
        #expect(effects == [.check(attempt("0")), .check(attempt("1"))] + (3..<100).map { .respond($0, .busy) })
        #expect(queue.request(100, attempt("secret", from: "b")).isEmpty)
        // The client of the waiting guess leaves, so the other client is next.
        queue.cancel(2, attempt("2"))
        #expect(
            queue.checked(attempt("0"), matches: false) == [.respond(0, .wrong), .check(attempt("secret", from: "b"))]
        )
    }

    @Test func aCheckKeepsItsPlaceAfterItsClientHasLeft() {
        var queue = PasswordQueue(parallelism: 1)
        var started = 0
        for id in 0..<100 {
            started += queue.request(id, attempt("\(id)", from: "\(id)")).count
            queue.cancel(id, attempt("\(id)", from: "\(id)"))
        }
        #expect(started == 1)
        #expect(queue.checked(attempt("0", from: "0"), matches: false).isEmpty)
    }

    @Test func onlyTheSameClientSkipsAFullQueue() {
        var queue = PasswordQueue(parallelism: 1)
        #expect(
            queue.request(1, attempt("secret")) + queue.request(2, attempt("secret")) == [.check(attempt("secret"))]
        )
        #expect(queue.checked(attempt("secret"), matches: true) == [.respond(1, .correct), .respond(2, .correct)])
        for id in 10..<10 + PasswordQueue.maximumChecks { _ = queue.request(id, attempt("x", from: "\(id)")) }
        #expect(queue.request(3, attempt("secret")) == [.respond(3, .correct)])
        #expect(queue.request(4, attempt("secret", from: "b")) == [.respond(4, .busy)])
        var elsewhere = attempt("secret", from: "b")
        elsewhere.site = []
        #expect(queue.request(5, elsewhere).isEmpty)
    }

    @Test func anUnknownUserNeverPasses() {
        var queue = PasswordQueue(parallelism: 1)
        var unknown = attempt("secret")
        unknown.isKnownUser = false
        _ = queue.request(1, unknown)
        #expect(queue.checked(unknown, matches: true) == [.respond(1, .wrong)])
    }
}
