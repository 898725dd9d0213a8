import StellarAPI
import StellarRPC
import SwiftProtobuf

/// Generates unusual requests for every API method from the protobuf descriptors, so new methods and fields are covered
/// automatically.
struct ExtremeRequests {
    struct Method {
        var method: RPCMethod
        /// The full name of the request message type.
        var request: String
    }

    private(set) var methods: [Method] = []
    private var messages: [String: Google_Protobuf_DescriptorProto] = [:]

    /// The maximum nesting depth of a field with an extreme value.
    private static let depth = 5

    init() throws {
        for bytes in StellarAPIDescriptors.files {
            let file = try Google_Protobuf_FileDescriptorProto(serializedBytes: bytes)
            for message in file.messageType { add(message, in: file.package) }
            for service in file.service {
                methods += service.method.map {
                    let method = RPCMethod("\(file.package).\(service.name)", $0.name)
                    return Method(method: method, request: String($0.inputType.dropFirst()))
                }
            }
        }
    }

    private mutating func add(_ message: Google_Protobuf_DescriptorProto, in scope: String) {
        let name = "\(scope).\(message.name)"
        messages[name] = message
        for inner in message.nestedType { add(inner, in: name) }
    }

    /// Encoded requests, each with one number at an extreme value, or a duration or time with both numbers at it.
    func extremes(_ type: String, depth: Int = Self.depth) -> [[UInt8]] {
        guard depth > 0, let message = messages[type] else { return [] }
        var found: [[UInt8]] = []
        for field in message.field {
            let number = Int(field.number)
            switch field.type {
            case .message:
                let inner = extremes(String(field.typeName.dropFirst()), depth: depth - 1)
                found += inner.map { Self.tag(number, 2) + Self.varint(UInt64($0.count)) + $0 }
            case .string, .bytes, .group: break
            case .double, .fixed64, .sfixed64:
                found += Self.values.map { value in
                    Self.tag(number, 1) + (0..<8).map { UInt8(truncatingIfNeeded: value >> ($0 * 8)) }
                }
            case .float, .fixed32, .sfixed32:
                found += Self.values.map { value in
                    Self.tag(number, 5) + (0..<4).map { UInt8(truncatingIfNeeded: value >> (32 + $0 * 8)) }
                }
            default: found += Self.values.map { Self.tag(number, 0) + Self.varint($0) }
            }
        }
        if ["google.protobuf.Duration", "google.protobuf.Timestamp"].contains(type) {
            found.append([0x08] + Self.varint(UInt64(Int64.max)) + [0x10] + Self.varint(UInt64(Int32.max)))
        }
        let rest = texts(message)
        return found.map { rest + $0 }
    }

    /// Encodes the string fields that a request needs before its numbers are examined. The image's registry does not
    /// exist.
    private func texts(_ message: Google_Protobuf_DescriptorProto) -> [UInt8] {
        message.field.filter { $0.type == .string }.flatMap { field in
            let text = Array((field.name == "image" ? "127.0.0.1:1/x" : "x").utf8)
            return Self.tag(Int(field.number), 2) + [UInt8(text.count)] + text
        }
    }

    /// One request for each repeated message field, filled with as many empty messages as fit in `count` bytes.
    func floods(_ type: String, count: Int) -> [[UInt8]] {
        (messages[type]?.field ?? []).filter { $0.type == .message && $0.label == .repeated }.map { field in
            let one = Self.tag(Int(field.number), 2) + [0]
            return Array(repeatElement(one, count: count / one.count).joined())
        }
    }

    /// The largest and smallest 64-bit and 32-bit integers, and -1.
    private static let values: [UInt64] = [
        UInt64(Int64.max), 1 << 63, UInt64(Int32.max), UInt64(bitPattern: Int64(Int32.min)), .max,
    ]

    private static func tag(_ number: Int, _ wireType: UInt64) -> [UInt8] { varint(UInt64(number) << 3 | wireType) }

    private static func varint(_ value: UInt64) -> [UInt8] {
        var (rest, bytes) = (value, [UInt8]())
        while rest > 0x7F {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        return bytes + [UInt8(rest)]
    }
}
