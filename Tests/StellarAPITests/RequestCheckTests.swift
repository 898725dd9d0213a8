import NIOCore
import StellarAPI
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

struct RequestCheckTests {
    private let check = RequestCheck()
    private let create = StellarMethods.Application.create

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

    @Test func rejectsOutOfRangeDurations() throws {
        func problem(seconds: Int64, nanos: Int32) throws -> String? {
            let request = AccessChangeWindowRequest.with { ($0.length.seconds, $0.length.nanos) = (seconds, nanos) }
            return try self.problem(request, StellarMethods.Access.changeWindow)
        }
        let seconds = Google_Protobuf_Duration.maximumSeconds
        try expectNil(problem(seconds: seconds, nanos: 0))
        try expectNil(problem(seconds: -seconds, nanos: 0))
        try expectNil(problem(seconds: 0, nanos: -999_999_999))
        let wrong: [(Int64, Int32)] = [(seconds + 1, 0), (.max, .max), (.min, 0), (0, 1_000_000_000), (1, -1), (-1, 1)]
        for (seconds, nanos) in wrong {
            try expectValue(problem(seconds: seconds, nanos: nanos)) {
                $0?.hasPrefix("length: invalid duration") == true
            }
        }
    }

    @Test func rejectsRequestWithTooManyFields() throws {
        let few = ApplicationCreateRequest.with { $0.pull = Array(repeating: "", count: 10_000) }
        let many = ApplicationCreateRequest.with { $0.pull = Array(repeating: "", count: 20_000) }
        try expectNil(problem(few))
        try expectEqual(problem(many), "the request has more than \(RequestCheck.maximumFields) fields")
    }

    /// Two bytes each, and far more in memory.
    @Test func rejectsTooManyRepeatedMessages() throws {
        let most = RequestCheck.maximumRepetitions
        func problem(records count: Int) throws -> String? {
            let request = NameserverCreateRequest.with {
                $0.records = Array(repeating: NameserverRecord(), count: count)
            }
            return try self.problem(request, StellarMethods.Nameserver.create)
        }
        try expectNil(problem(records: most))
        try expectEqual(problem(records: most + 1), "records: has more than \(most) entries")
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
}
