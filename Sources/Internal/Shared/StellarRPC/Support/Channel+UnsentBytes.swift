import NIOCore
import StellarPlatform

extension Channel {
    /// Keeps the kernel from queueing more than 256 KiB that TCP has not sent yet. Call it on the channel's event loop.
    ///
    /// On a slow link, the other calls of a connection would wait for seconds behind the megabytes that a bulk call may queue.
    /// Bytes in flight do not count, so this does not limit the throughput.
    func limitUnsentBytes() {
        let option: NIOBSDSocket.Option = NIOBSDSocket.Option(rawValue: TCP_NOTSENT_LOWAT)
        // A sandbox such as gVisor may not have the option.
        try? syncOptions?.setOption(.tcpOption(option), value: 256 << 10)
    }
}
