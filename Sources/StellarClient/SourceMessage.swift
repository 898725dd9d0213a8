/// The API message that a result was made from, so that `sctl` prints it in the same format as the HTTP API.
///
/// It is not part of the result's value: comparisons ignore it, and the result's `CodingKeys` leave it out.
package struct SourceMessage<Message: Sendable>: Sendable, Hashable {
    package let message: Message

    init(_ message: Message) { self.message = message }

    package static func == (_: Self, _: Self) -> Bool { true }
    package func hash(into hasher: inout Hasher) {}
}
