import FoundationEssentials
import StellarAPI
import StellarClient
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes

@Suite(.timeLimit(.minutes(5))) struct LogUntilTests {
    private static func response(at seconds: Int64...) -> ReplicaLogsResponse {
        .with { response in
            response.records = seconds.map { second in
                .with { ($0.replica, $0.time.seconds, $0.text) = ("shop.web.0", second, Data("\(second)".utf8)) }
            }
        }
    }

    /// The daemon never ends a call that follows, and that call lacks the last line.
    @Test(arguments: [-1.0, 0.5]) func followingEndsAfterUntilWithEachLineOnce(secondsLeft: Double) async throws {
        let method = StellarMethods.Replicas.logs
        let handler = RPCMethodHandler.serverStreaming(method.name) {
            (request: ReplicaLogsRequest, writer: RPCResponseWriter<ReplicaLogsResponse>, _) in
            guard request.follow else { return try await writer.send(Self.response(at: 1, 2)) }
            try await writer.send(Self.response(at: 1))
            try await writer.send(ReplicaLogsResponse.with { $0.live = true })
            try await Task.sleep(for: .seconds(3600))
        }
        try await ScriptedDaemon.with { _ in
            [(method, handler)]
        } _: { address, _ in
            try await ClusterClient.withClient(to: .address(address)) { client in
                var query = LogQuery(names: ["shop"], follow: true)
                query.until = Date() + secondsLeft
                var lines: [String] = []
                var ends = 0
                try await client.readLogs(query) { batch in
                    lines += batch.entries.map(\.text)
                    if batch.isCaughtUp { ends += 1 }
                }
                #expect(lines == ["1", "2"])
                #expect(ends == 1)
            }
        }
    }
}
