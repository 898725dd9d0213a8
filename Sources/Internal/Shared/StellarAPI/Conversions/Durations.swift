import StellarCore
package import SwiftProtobuf

extension Google_Protobuf_Duration {
    /// The maximum number of seconds, about 10,000 years (google/protobuf/duration.proto).
    package static let maximumSeconds: Int64 = 315_576_000_000

    /// Creates the duration in whole nanoseconds, clamped to the range of Go's durations.
    package init(clamping duration: Duration) {
        let nanoseconds = GoDuration.nanoseconds(of: duration)
        self.init(seconds: nanoseconds / 1_000_000_000, nanos: Int32(nanoseconds % 1_000_000_000))
    }

    /// The value as a `Duration`, with the seconds clamped to protobuf's range so that it never overflows.
    package var duration: Duration {
        .seconds(min(max(seconds, -Self.maximumSeconds), Self.maximumSeconds)) + .nanoseconds(Int64(nanos))
    }
}
