import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarGateway

struct LogTextSearchTests {
    private func response(_ texts: [String], isPartial: Bool = false) -> ReplicaLogsResponse {
        .with { $0.records = texts.map { text in .with { ($0.text, $0.partial) = (Data(text.utf8), isPartial) } } }
    }

    private func texts(_ records: [ReplicaLogRecord]) -> [String] {
        records.map { String(decoding: $0.text, as: UTF8.self) }
    }

    @Test func returnsTheLastLinesWithTheText() throws {
        var request = ReplicaLogsRequest.with { $0.last = 2 }
        let made = try LogTextSearch(for: "a.c", preparing: &request)
        let search = try #require(made)
        #expect(!request.hasLast && request.searchTexts == [Data("a.c".utf8)])
        try expectEmpty(search.add(response(["a.c 1", "a.c 2", "abc"])))
        try expectEmpty(search.add(response(["a."], isPartial: true)))
        try expectEmpty(search.add(response(["c 3"])))
        try expectEqual(texts(search.add(.with { $0.live = true })), ["a.c 2", "a.c 3"])
        try expectEqual(texts(search.add(response(["other", "a.c 4"]))), ["a.c 4"])
        try expectEmpty(search.finish())
    }

    @Test func refusesWhatExceedsItsMemory() throws {
        var request = ReplicaLogsRequest.with { $0.last = .max }
        #expect(throws: RPCError.self) {
            try LogTextSearch(for: String(repeating: "x", count: 257), preparing: &request)
        }
        let made = try LogTextSearch(for: "x", preparing: &request)
        let search = try #require(made)
        try expectEmpty(search.add(response(Array(repeating: String(repeating: "x", count: 16_000), count: 300))))
        #expect(throws: RPCError.self) { try search.finish() }
    }
}
