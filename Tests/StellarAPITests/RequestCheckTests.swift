import NIOCore
import StellarAPI
import StellarCore
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

struct RequestCheckTests {
    private let check = RequestCheck()
    private let create = RPCMethod("stellar.services.application.v1.Application", "Create")

    private func problem(_ request: some Message, _ method: RPCMethod? = nil) throws -> String? {
        let bytes: [UInt8] = try request.serializedBytes()
        do throws(RPCError) {
            try check.check(ByteBuffer(bytes: bytes), of: method ?? create)
            return nil
        } catch {
            #expect(error.code == .invalidArgument)
            return error.message
        }
    }

    private func app(_ change: (inout RuntimeService) -> Void) -> ApplicationCreateRequest {
        var service = RuntimeService()
        change(&service)
        return .with { $0.services = [service] }
    }

    @Test func rejectsOutOfRangeDurations() throws {
        func problem(seconds: Int64, nanos: Int32) throws -> String? {
            let request = ClusterConvergeRequest.with { ($0.limit.seconds, $0.limit.nanos) = (seconds, nanos) }
            return try self.problem(request, StellarMethods.Cluster.converge)
        }
        let seconds = Google_Protobuf_Duration.maximumSeconds
        try expectNil(problem(seconds: seconds, nanos: 0))
        try expectNil(problem(seconds: -seconds, nanos: 0))
        try expectNil(problem(seconds: 0, nanos: -999_999_999))
        let wrong: [(Int64, Int32)] = [(seconds + 1, 0), (.max, .max), (.min, 0), (0, 1_000_000_000), (1, -1), (-1, 1)]
        for (seconds, nanos) in wrong {
            try expectValue(problem(seconds: seconds, nanos: nanos)) {
                $0?.hasPrefix("limit: invalid duration") == true
            }
        }
    }

    /// The configuration of an endpoint is an encoded message in an Any.
    @Test func aDurationInAnAnyIsChecked() throws {
        var server = RadiantServer()
        server.timeouts.seconds = .max
        let endpoint = try RuntimeEndpoint.with { endpoint in
            endpoint.endpointConfig.typeURL = RadiantServer.bareTypeURL
            endpoint.endpointConfig.value = try server.serializedBytes()
        }
        let path = "services[0].endpoints[0].endpoint_config.timeouts: "
        try expectValue(problem(app { $0.endpoints = [endpoint] })) { $0?.hasPrefix(path) == true }
    }

    /// The options of an SRV record are an Any with JSON.
    @Test func acceptsAnyWithUnknownType() throws {
        let options = Record.SRVOptions(service: "web", protocol: "tcp", priority: 0, weight: 0, port: 80)
        let record = NameserverRecord(Record(type: .srv, name: "a.internal", value: "b.internal", options: options))
        let method = RPCMethod("stellar.services.nameserver.v1.Nameserver", "Create")
        try expectNil(problem(NameserverCreateRequest.with { $0.records = [record] }, method))
    }

    @Test func rejectsRequestWithTooManyFields() throws {
        let service = RuntimeService.with { $0.labels = Array(repeating: "", count: 99) }
        let few = ApplicationCreateRequest.with { $0.services = Array(repeating: service, count: 100) }
        let many = ApplicationCreateRequest.with { $0.services = Array(repeating: service, count: 200) }
        try expectNil(problem(few))
        try expectEqual(problem(many), "the request has more than \(RequestCheck.maximumFields) fields")
    }

    /// Two bytes each, and a kilobyte in memory.
    @Test func rejectsTooManyRepeatedMessages() throws {
        let most = RequestCheck.maximumRepetitions
        func services(_ count: Int) -> ApplicationCreateRequest {
            .with { $0.services = Array(repeating: RuntimeService(), count: count) }
        }
        try expectNil(problem(services(most)))
        try expectEqual(problem(services(most + 1)), "services: has more than \(most) entries")
    }

    @Test func invalidBytesAreRefusedAndUnknownMethodsAreNotChecked() throws {
        let cut = ByteBuffer(bytes: [0x1A, 0x05, 0x00])
        #expect(throws: RPCError.self) { try check.check(cut, of: create) }
        try check.check(cut, of: RPCMethod("test.Echo", "Echo"))
    }

    @Test func durationsConvertWithoutOverflow() {
        let far = Google_Protobuf_Duration.with { ($0.seconds, $0.nanos) = (.max, .max) }
        let limit = Duration.seconds(Google_Protobuf_Duration.maximumSeconds)
        #expect(far.duration == limit + .nanoseconds(Int64(Int32.max)))
        let short = Google_Protobuf_Duration.with { ($0.seconds, $0.nanos) = (1, 500_000_000) }
        #expect(short.duration == .milliseconds(1500))
    }

    /// The check keeps the path of each message: thousands of levels would cost it hundreds of megabytes.
    @Test func rejectsDeeplyNestedMessages() throws {
        var endpoint = RuntimeEndpoint()
        for _ in 0..<RequestCheck.maximumDepth {
            endpoint = try .with { outer in
                outer.endpointConfig.typeURL = RuntimeEndpoint.protoMessageName
                outer.endpointConfig.value = try endpoint.serializedBytes()
            }
        }
        try expectValue(problem(app { $0.endpoints = [endpoint] })) {
            $0?.contains("\(RequestCheck.maximumDepth) levels") == true
        }
    }
}
