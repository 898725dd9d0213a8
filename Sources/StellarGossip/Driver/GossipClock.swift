import Glibc

/// The clock that drives the gossip state machines.
///
/// It uses `CLOCK_BOOTTIME` (clock_gettime(2)), which keeps running while the host is suspended. This lets the
/// membership machine detect a suspend, instead of suspecting peers whose acknowledgements it missed.
enum GossipClock {
    static var now: GossipTime {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return GossipTime(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }

    /// Seconds since 1970, for state that outlives the process.
    static var unixSeconds: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec)
    }
}
