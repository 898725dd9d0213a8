import FoundationEssentials
import StellarAPI
import StellarCore
import SwiftProtobuf
import Testing

@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState

/// Tests the publish/subscribe bus.
@Suite struct MessageBusTests {
    @Test(arguments: [
        ("a.b", "a.b", true), ("a.b", "a.b.c", false), ("a.*", "a.b", true), ("a.*", "a", false),
        ("a.*", "a.b.c", false),
        ("*.b", "a.b", true), ("a.>", "a.b.c", true), ("a.>", "a", false), (">", "a", true), ("a.B", "a.b", false),
        ("stellar.services.>", "stellar.services.application.v1", true),
    ])
    func patterns(_ pattern: String, _ subject: String, _ matches: Bool) throws {
        #expect(try #require(Subject(pattern)).matches(try #require(Subject(subject))) == matches)
    }

    @Test(arguments: ["", ".", "a.", ".a", "a..b", "a b", "a\n", "a.>.b", String(repeating: "a", count: 256)])
    func invalidSubjectsAreRefused(_ text: String) throws {
        #expect(Subject(text) == nil)
        let bus = MessageBus()
        #expect(throws: StellarError.self) { try bus.subscribe(to: text) }
        #expect(throws: StellarError.self) { try bus.publish(.with { $0.subject = text }) }
    }

    @Test func subscribersReceiveMatchingMessages() async throws {
        let bus = MessageBus()
        var all = try bus.subscribe(to: "stellar.services.>").makeAsyncIterator()
        var other = try bus.subscribe(to: "x").makeAsyncIterator()
        bus.announce(app: "shop", "create")
        try bus.publish(.with { $0.subject = "x" })
        let message = try await all.next()
        #expect(message?.data.typeURL == "stellar.services.application.v1/UpdateEvent")
        let json = String(decoding: message?.data.value ?? .init(), as: UTF8.self).filter { $0 != " " }
        #expect(json == #"{"Application":"shop","Action":"create"}"#)
        #expect(try await other.next()?.subject == "x")
    }

    @Test func disconnectsOnlyTheSlowSubscriber() async throws {
        let bus = MessageBus()
        let slow = try bus.subscribe(to: ">")
        for _ in 0...MessageBus.maximumWaiting { bus.deliver(.with { $0.subject = "a" }) }
        var count = 0
        await #expect(throws: StellarError.self) { for try await _ in slow { count += 1 } }
        #expect(count == MessageBus.maximumWaiting)
        var next = try bus.subscribe(to: ">").makeAsyncIterator()
        bus.deliver(.with { $0.subject = "b" })
        #expect(try await next.next()?.subject == "b")
    }

    @Test func subscribersAndMessageSizeAreLimited() async throws {
        let bus = MessageBus()
        do {
            let all = try (0..<MessageBus.maximumSubscribers).map { _ in try bus.subscribe(to: "a") }
            #expect(throws: StellarError.self) { try bus.subscribe(to: "a") }
            #expect(all.count == MessageBus.maximumSubscribers)
        }
        // The subscriber slots are free again.
        _ = try bus.subscribe(to: "a")
        let large = EventsMessage.with { message in
            (message.subject, message.data.value) = ("a", .init(count: MessageBus.maximumBytes + 1))
        }
        #expect(throws: StellarError.self) { try bus.publish(large) }
    }
}
