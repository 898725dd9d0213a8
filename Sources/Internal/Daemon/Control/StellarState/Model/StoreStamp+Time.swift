package import StellarStore
package import SwiftProtobuf

extension StoreStamp {
    /// The wall clock component of the stamp.
    package var timestamp: Google_Protobuf_Timestamp {
        var time = Google_Protobuf_Timestamp()
        time.seconds = Int64(milliseconds / 1000)
        time.nanos = Int32(milliseconds % 1000) * 1_000_000
        return time
    }
}
