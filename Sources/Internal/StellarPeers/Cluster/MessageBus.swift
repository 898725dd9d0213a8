import FoundationEssentials
package import StellarAPI
import StellarCore
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// A cluster-wide publish/subscribe bus. Messages are not stored, so only current subscribers receive them.
package final class MessageBus: Sendable {
    package typealias Messages = AsyncThrowingStream<EventsMessage, any Error>

    /// The maximum message size. Messages are meant for notifications, not for bulk data.
    package static let maximumBytes = 16 << 10
    /// The queue length per subscriber (4 MiB at most). A subscriber that falls further behind is disconnected with an
    /// error.
    static let maximumWaiting = 256
    /// The limit per node. Together, slow subscribers can hold up to 64 MiB.
    static let maximumSubscribers = 16

    private struct Subscribers {
        var next = 0
        var all: [Int: (pattern: Subject, messages: Messages.Continuation)] = [:]
    }

    private let subscribers = Mutex(Subscribers())
    /// How long to skip a node after it failed to respond, so that it does not delay delivery to the others.
    private static let silence = Duration.seconds(10)
    /// The ordered queue of messages for the other nodes.
    private let outgoing: AsyncStream<EventsMessage>
    private let send: AsyncStream<EventsMessage>.Continuation

    package init() {
        (outgoing, send) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(Self.maximumWaiting))
    }

    /// - Throws: `StellarError` if the subject is invalid or there are too many subscribers.
    package func subscribe(to text: String) throws -> Messages {
        guard let pattern = Subject(text) else { throw Self.wrong(text) }
        let (messages, continuation) = Messages.makeStream(bufferingPolicy: .bufferingOldest(Self.maximumWaiting))
        let number = try subscribers.withLock { subscribers in
            guard subscribers.all.count < Self.maximumSubscribers else {
                throw StellarError(
                    .resourceExhausted,
                    "this node has reached its limit of \(Self.maximumSubscribers) subscribers; "
                        + "subscribe on another node"
                )
            }
            subscribers.next += 1
            subscribers.all[subscribers.next] = (pattern, continuation)
            return subscribers.next
        }
        continuation.onTermination = { [weak self] _ in
            self?.subscribers.withLock { $0.all[number] = nil }
        }
        return messages
    }

    /// Delivers a message to local subscribers immediately, and queues it for the other nodes.
    package func publish(_ message: EventsMessage) throws {
        guard let subject = Subject(message.subject), !subject.isPattern else { throw Self.wrong(message.subject) }
        guard try message.serializedData().count <= Self.maximumBytes else {
            throw StellarError(
                .invalidArgument,
                "the message is too large; the limit is \(Self.maximumBytes >> 10) KiB"
            )
        }
        if case .dropped = send.yield(message) {
            throw StellarError(
                .resourceExhausted,
                "\(Self.maximumWaiting) messages are already queued for the other nodes; try again soon"
            )
        }
        deliver(message)
    }

    /// Passes a message to the subscribers of this node.
    package func deliver(_ message: EventsMessage) {
        guard let subject = Subject(message.subject) else { return }
        let continuations = subscribers.withLock {
            $0.all.values.filter { $0.pattern.matches(subject) }.map(\.messages)
        }
        for messages in continuations {
            guard case .dropped = messages.yield(message) else { continue }
            let reason =
                "the subscription ended because \(Self.maximumWaiting) messages were waiting; subscribe again and read faster"
            messages.finish(throwing: StellarError(.resourceExhausted, reason))
        }
    }

    /// Passes this node's messages to the others, until the task is cancelled. A node that cannot be reached misses them.
    package func run(_ cluster: ClusterOperations) async {
        var silent: [String: ContinuousClock.Instant] = [:]
        for await message in outgoing {
            silent = silent.filter { $0.value > cluster.clock.now }
            let others = await cluster.nodes().filter { !$0.isSelf && silent[$0.id] == nil }
            let shares = await cluster.everywhere(others, here: {}, there: { try await $0.deliver(message) })
            for share in shares {
                if case .failure? = share.result { silent[share.node.id] = cluster.clock.now + Self.silence }
            }
        }
    }

    private static func wrong(_ subject: String) -> StellarError {
        StellarError(
            .invalidArgument,
            "subject \"\(subject.prefix(80))\" is not valid; use words separated by dots, such as shop.orders"
        )
    }
}

extension MessageBus {
    /// Publishes an app event in the format of the original Stellar.
    package func announce(app name: String, _ action: String) {
        announce(
            "stellar.services.application.v1",
            "UpdateEvent",
            [("Application", .string(name)), ("Action", .string(action))]
        )
    }

    /// Publishes a DNS record event in the format of the original Stellar.
    ///
    /// - Parameter records: The records in their stored form, or nil if they were deleted.
    package func announce(records: [UInt8]?, of name: String, type: Int) {
        let subject = "stellar.services.nameserver.v1"
        guard let records else {
            return announce(subject, "DeleteEvent", [("Type", .number("\(type)")), ("Name", .string(name))])
        }
        guard let list = try? JSONReader.read(records, maximumSize: .max) else { return }
        announce(subject, "CreateEvent", [("Name", .string(name)), ("Records", list.value)])
    }

    private func announce(_ subject: String, _ type: String, _ members: [(String, JSONNode.Value)]) {
        let object = JSONNode(.object(members.map { .init($0.0, JSONNode($0.1)) }))
        // Delivery is best effort.
        try? publish(
            .with { message in
                (message.subject, message.data.typeURL) = (subject, "\(subject)/\(type)")
                message.data.value = .init(object.text(indented: false).utf8)
            }
        )
    }
}
