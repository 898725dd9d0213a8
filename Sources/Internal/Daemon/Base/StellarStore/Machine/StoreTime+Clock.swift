package import StellarSystem

extension StoreTime {
    /// Reads the current time from a host's clocks.
    package init(_ clock: HostClock) {
        self.init(monotonic: clock.monotonic, unixMilliseconds: UInt64(clamping: clock.unixMilliseconds))
    }
}
