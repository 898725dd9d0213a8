package import SwiftProtobuf

/// Reads one value, such as a name, from a method's request. In a stream of requests, that is the `start` of the first one.
package struct RequestValue<Value>: Sendable {
    package let requestType: any Message.Type
    private let read: @Sendable (any Message) -> Value?

    static func of<Request: Message>(_ read: @escaping @Sendable (Request) -> Value) -> RequestValue {
        RequestValue(requestType: Request.self) { ($0 as? Request).map(read) }
    }

    /// Returns nil if the request has another type.
    package func value(in request: any Message) -> Value? { read(request) }
}
