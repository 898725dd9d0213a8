import NIOCore
import StellarRPC

/// The structure of the API's request messages, read from ``StellarAPIDescriptors``.
struct APISchema: Sendable {
    struct Field: Sendable {
        var name: String
        /// The fully qualified name of the field's message type, or `nil` for a scalar field.
        var type: String?
        var isRepeated: Bool
    }

    static let shared = APISchema(StellarAPIDescriptors.files)

    /// The fields of each message, by fully qualified message name and field number.
    private(set) var messages: [String: [Int: Field]] = [:]
    /// The fully qualified name of each method's request type, by method path.
    private(set) var requests: [String: String] = [:]

    /// - Parameter files: Serialized `FileDescriptorProto` messages. Decoding errors are ignored.
    init(_ files: [[UInt8]]) {
        for file in files { try? add(ByteBuffer(bytes: file)) }
    }

    /// FileDescriptorProto: package 2, message 4, service 6.
    private mutating func add(_ file: ByteBuffer) throws(ProtobufReader.Malformed) {
        let fields = try Self.fields(file)
        let package = try Self.text(2, fields)
        for field in fields where field.number == 4 { try addMessage(field.bytes(), in: package) }
        for field in fields where field.number == 6 { try addService(field.bytes(), in: package) }
    }

    /// DescriptorProto: name 1, field 2, nested message 3.
    private mutating func addMessage(_ bytes: ByteBuffer, in scope: String) throws(ProtobufReader.Malformed) {
        let fields = try Self.fields(bytes)
        let name = "\(scope).\(try Self.text(1, fields))"
        var members: [Int: Field] = [:]
        for field in fields where field.number == 2 {
            // FieldDescriptorProto: name 1, number 3, label 4 (3 is repeated), type 5 (11 is a message), type_name 6
            // (".package.Message").
            let member = try Self.fields(field.bytes())
            guard let number = try member.first(where: { $0.number == 3 })?.int32() else { continue }
            let isMessage = try member.first { $0.number == 5 }?.int32() == 11
            members[Int(number)] = Field(
                name: try Self.text(1, member),
                type: isMessage ? String(try Self.text(6, member).dropFirst()) : nil,
                isRepeated: try member.first { $0.number == 4 }?.int32() == 3
            )
        }
        messages[name] = members
        for field in fields where field.number == 3 { try addMessage(field.bytes(), in: name) }
    }

    /// ServiceDescriptorProto: name 1, method 2. MethodDescriptorProto: name 1, input_type 2.
    private mutating func addService(_ bytes: ByteBuffer, in package: String) throws(ProtobufReader.Malformed) {
        let fields = try Self.fields(bytes)
        let name = "\(package).\(try Self.text(1, fields))"
        for field in fields where field.number == 2 {
            let method = try Self.fields(field.bytes())
            let path = RPCMethod(name, try Self.text(1, method)).path
            requests[path] = String(try Self.text(2, method).dropFirst())
        }
    }

    private static func fields(_ bytes: ByteBuffer) throws(ProtobufReader.Malformed) -> [ProtobufReader.Field] {
        var reader = ProtobufReader(bytes)
        var fields: [ProtobufReader.Field] = []
        while let field = try reader.next() { fields.append(field) }
        return fields
    }

    private static func text(
        _ number: Int,
        _ fields: [ProtobufReader.Field]
    ) throws(ProtobufReader.Malformed) -> String {
        try fields.first { $0.number == number }?.string() ?? ""
    }
}
