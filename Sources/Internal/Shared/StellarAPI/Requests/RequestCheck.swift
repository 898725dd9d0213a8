public import NIOCore
public import StellarRPC
import SwiftProtobuf

/// Validates a serialized request before it is decoded, to bound its memory use.
///
/// Two bytes on the wire can decode to a message that takes a kilobyte of memory, so a size limit is not enough. This
/// check also limits the number of fields and repetitions. It rejects durations and timestamps outside protobuf's ranges,
/// so that handlers do not have to.
public struct RequestCheck: RPCRequestCheck {
    /// The limit on the total number of fields in a request, including nested messages. A request must have fewer.
    public static let maximumFields = 20_000
    /// The maximum number of messages in one repeated field.
    public static let maximumRepetitions = 1100

    private let schema: APISchema

    /// Creates a check for the methods of the Stellar API.
    public init() { schema = .shared }

    /// A message in the request.
    private struct Part {
        var bytes: ByteBuffer
        var type: String
        /// The field path, such as `records[0].srv`. It is empty for the request itself.
        var path: String
    }

    /// Validates a serialized request. Requests for unknown methods are not checked.
    ///
    /// - Returns: The total number of fields in the request, or 0 if the method is unknown.
    /// - Throws: `RPCError` with the code `invalidArgument` if the request is malformed or exceeds a limit.
    @discardableResult
    public func check(_ request: ByteBuffer, of method: RPCMethod) throws(RPCError) -> Int {
        guard let type = schema.requests[method.path] else { return 0 }
        var open = [Part(bytes: request, type: type, path: "")]
        var count = 0
        while let part = open.popLast() {
            let fields: [ProtobufReader.Field]
            do throws(ProtobufReader.Malformed) {
                fields = try Self.fields(part.bytes, limit: Self.maximumFields - count)
            } catch {
                let what = part.path.isEmpty ? "the request" : part.path
                throw RPCError(.invalidArgument, "\(what): invalid protobuf: \(error)")
            }
            count += fields.count
            guard count < Self.maximumFields else {
                throw RPCError(.invalidArgument, "the request has more than \(Self.maximumFields) fields")
            }
            try check(part, fields)
            open += try messages(part, fields)
        }
        return count
    }

    private static func fields(
        _ bytes: ByteBuffer,
        limit: Int
    ) throws(ProtobufReader.Malformed) -> [ProtobufReader.Field] {
        var reader = ProtobufReader(bytes)
        var fields: [ProtobufReader.Field] = []
        while fields.count < limit, let field = try reader.next() { fields.append(field) }
        return fields
    }

    private func messages(_ part: Part, _ fields: [ProtobufReader.Field]) throws(RPCError) -> [Part] {
        guard let known = schema.messages[part.type] else { return [] }
        var (counts, parts) = ([Int: Int](), [Part]())
        for field in fields {
            guard let member = known[field.number], let type = member.type, let bytes = try? field.bytes() else {
                continue
            }
            var name = part.path.isEmpty ? member.name : "\(part.path).\(member.name)"
            if member.isRepeated {
                let count = counts[field.number, default: 0]
                guard count < Self.maximumRepetitions else {
                    throw RPCError(.invalidArgument, "\(name): has more than \(Self.maximumRepetitions) entries")
                }
                name += "[\(count)]"
                counts[field.number] = count + 1
            }
            parts.append(Part(bytes: bytes, type: type, path: name))
        }
        return parts
    }

    /// Checks the range of a `Duration` or a `Timestamp` (`seconds` is field 1, `nanos` is 2).
    private func check(_ part: Part, _ fields: [ProtobufReader.Field]) throws(RPCError) {
        let (seconds, nanoseconds): (ClosedRange<Int64>, ClosedRange<Int64>)
        let words: String
        switch part.type {
        case "google.protobuf.Duration":
            let longest = Google_Protobuf_Duration.maximumSeconds
            (seconds, nanoseconds) = (-longest...longest, -999_999_999...999_999_999)
            words = "invalid duration: use at most \(longest) seconds and 999999999 nanoseconds, with the same sign"
        case "google.protobuf.Timestamp":
            (seconds, nanoseconds) = (-62_135_596_800...253_402_300_799, 0...999_999_999)
            words = "invalid timestamp: use a time in the years 1 to 9999, with 0 to 999999999 nanoseconds"
        default: return
        }
        // If a field occurs more than once, protobuf uses the last value.
        func value(_ number: Int) -> Int64 {
            for field in fields.reversed() where field.number == number {
                if case .varint(let value) = field.value { return Int64(bitPattern: value) }
            }
            return 0
        }
        let (second, nanosecond) = (value(1), Int64(Int32(truncatingIfNeeded: value(2))))
        let isOfOneSign = part.type == "google.protobuf.Timestamp" || second.signum() * nanosecond.signum() >= 0
        guard seconds.contains(second), nanoseconds.contains(nanosecond), isOfOneSign else {
            throw RPCError(.invalidArgument, "\(part.path): \(words)")
        }
    }
}
