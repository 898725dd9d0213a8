import FoundationEssentials
import StellarAPI
import StellarClient
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes

struct LogSearchTests {
    private static func response(_ texts: String...) -> ReplicaLogsResponse {
        .with { response in
            response.records = texts.enumerated().map { index, text in
                var record = ReplicaLogRecord()
                record.replica = "shop.web.\(index)"
                record.partial = text.hasSuffix("…")
                record.text = Data(text.filter { $0 != "…" }.utf8)
                return record
            }
        }
    }

    /// The daemon ignores the texts, as version 0.6 does.
    @Test(arguments: [false, true]) func returnsTheLastMatchesAndThenEachNewOne(follow: Bool) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Replicas.logs, ReplicaLogsRequest.self) {
                    (writer: RPCResponseWriter<ReplicaLogsResponse>) in
                    try await writer.send(Self.response("error 1", "other", "error 2"))
                    try await writer.send(Self.response("err…", "no error"))
                    try await writer.send(Self.response("or 3"))
                    guard follow else { return }
                    try await writer.send(ReplicaLogsResponse.with { $0.live = true })
                    try await writer.send(Self.response("other", "error 4"))
                }
            ]
        } _: { address, daemon in
            try await ClusterClient.withClient(to: .address(address)) { client in
                var query = LogQuery(names: ["shop"], last: 2, follow: follow)
                query.pattern = "^error"
                var lines: [String] = []
                try await client.readLogs(query) { lines += $0.entries.map(\.text) }
                #expect(lines == ["error 2", "error 3"] + (follow ? ["error 4"] : []))
                query.pattern = "("
                await #expect(throws: StellarError.self) { try await client.readLogs(query) { _ in } }
            }
            #expect(daemon.requests.map { $0.contains(#"search_texts: "error""#) && !$0.contains("last") } == [true])
        }
    }
}
