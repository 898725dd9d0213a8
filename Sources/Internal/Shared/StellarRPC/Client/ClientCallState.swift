import NIOCore
import StellarInvariants

/// The state of one call in the client's machine.
struct ClientCallState {
    /// The connection and stream of a call.
    struct Place {
        var connection: ClientMachine.ConnectionID
        var stream: Int32
    }

    var machine: ClientStreamMachine
    let expectsSingleResponse: Bool
    let waitsForReady: Bool
    var deadline: NIODeadline?
    /// Whether the call only waits for a connection and sends nothing.
    var isConnectOnly = false
    /// nil while the call waits for a connection.
    var place: Place?
    var attempts = 0
    var isSendingFinished = false
    /// END_STREAM is on the wire.
    var hasFinishedSending = false

    /// The messages sent so far: for the first connection or, while `isReplayable`, for the next one.
    private(set) var retained: [ByteBuffer] = []
    private(set) var retainedBytes = 0
    private(set) var isReplayable = true

    init(maxMessageSize: Int, expectsSingleResponse: Bool, waitsForReady: Bool) {
        machine = ClientStreamMachine(maxMessageSize: maxMessageSize, expectsSingleResponse: expectsSingleResponse)
        self.expectsSingleResponse = expectsSingleResponse
        self.waitsForReady = waitsForReady
    }

    /// Retains a message for replay. Once the call has a stream, at most `limit` bytes are retained.
    mutating func retain(_ message: ByteBuffer, limit: Int) {
        guard isReplayable else { return }
        retained.append(message)
        retainedBytes += message.readableBytes + MessageFramer.prefixLength
        if place != nil { boundReplay(limit: limit) }
    }

    /// Commits the call if a replay would take more than `limit` bytes.
    mutating func boundReplay(limit: Int) {
        if retainedBytes > limit { commit() }
    }

    /// Binds the call to its connection: it cannot be replayed.
    mutating func commit() {
        isReplayable = false
        retained = []
        retainedBytes = 0
    }

    /// Resets the call for another stream or connection.
    mutating func rewind(maxMessageSize: Int) {
        // This count becomes the send buffer's count. If it were too high, the sender would be suspended forever.
        invariant(retainedBytes == retained.reduce(0) { $0 + $1.readableBytes + MessageFramer.prefixLength })
        place = nil
        hasFinishedSending = false
        machine = ClientStreamMachine(maxMessageSize: maxMessageSize, expectsSingleResponse: expectsSingleResponse)
    }
}
