package import StellarSystem

/// A hybrid logical clock timestamp (Kulkarni et al., "Logical Physical Clocks", 2014): an epoch, milliseconds since
/// 1970, and a counter. A node's new stamps are greater than every stamp that it has seen.
///
///     0 | epoch: 5 bits | milliseconds: 42 bits | counter: 16 bits
///
/// A node never reuses a stamp, so its stamps also serve as the sequence numbers in a ``VersionVector``.
///
/// The nodes start a new epoch if their stamps are far ahead of all their clocks. Stamps of the new epoch are greater
/// than all earlier ones, and have the correct time again (``StoreMachine``, `+Clocks`).
package struct StoreStamp: RawRepresentable, Sendable, Hashable, Comparable, Codable {
    package var rawValue: UInt64

    private static let counterBits: UInt64 = 16
    private static let timeBits: UInt64 = 42

    /// A stamp that is less than all others.
    package static let zero = StoreStamp(rawValue: 0)
    /// The highest bit stays 0, so that stamps also sort correctly as signed integers.
    package static let lastEpoch: UInt8 = 31
    /// The exclusive upper limit of valid stamps, the year 2100. Without it, a bogus stamp could never be overwritten.
    package static let latest = StoreStamp(milliseconds: 4_102_444_800_000, counter: 0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    package init(milliseconds: UInt64, counter: UInt16 = 0, epoch: UInt8 = 0) {
        rawValue =
            UInt64(epoch) << (Self.timeBits + Self.counterBits) | milliseconds << Self.counterBits | UInt64(counter)
    }

    package var epoch: UInt8 { UInt8(truncatingIfNeeded: rawValue >> (Self.timeBits + Self.counterBits)) }
    /// Milliseconds since 1970.
    package var milliseconds: UInt64 { rawValue >> Self.counterBits & (1 << Self.timeBits - 1) }
    package var counter: UInt16 { UInt16(truncatingIfNeeded: rawValue) }

    /// Whether the stamp is valid, which means that it is before ``latest`` within its epoch.
    package var isPossible: Bool { epoch <= Self.lastEpoch && milliseconds < Self.latest.milliseconds }

    package static func < (left: StoreStamp, right: StoreStamp) -> Bool { left.rawValue < right.rawValue }
}

/// A point in time on two clocks: the monotonic clock for deadlines and ages, and the wall clock for stamps.
package struct StoreTime: Sendable, Hashable {
    package var monotonic: MonotonicTime
    /// Milliseconds since 1970. This clock can jump in either direction.
    package var unixMilliseconds: UInt64

    package init(monotonic: MonotonicTime, unixMilliseconds: UInt64) {
        self.monotonic = monotonic
        self.unixMilliseconds = unixMilliseconds
    }
}

/// Issues stamps, each greater than all stamps issued or observed before.
struct StoreClock: Sendable, Hashable {
    /// The greatest stamp issued or observed.
    private(set) var last = StoreStamp.zero

    /// - Parameter wall: The time in milliseconds since 1970.
    /// - Returns: nil if the stamp would reach ``StoreStamp/latest``, which means that the wall clock is decades off.
    mutating func next(wall: UInt64) -> StoreStamp? {
        let wall = StoreStamp(milliseconds: min(wall, StoreStamp.latest.milliseconds), epoch: last.epoch)
        // A counter overflow carries into the milliseconds, which is harmless.
        let stamp = max(wall, StoreStamp(rawValue: last.rawValue + 1))
        guard stamp.isPossible else { return nil }
        last = stamp
        return stamp
    }

    /// Advances the clock to an observed stamp. Invalid stamps are ignored.
    mutating func observe(_ stamp: StoreStamp) {
        if stamp.isPossible { last = max(last, stamp) }
    }

    /// Starts a new epoch.
    ///
    /// - Returns: false if the last epoch is already in use.
    mutating func beginEpoch() -> Bool {
        guard last.epoch < StoreStamp.lastEpoch else { return false }
        last = StoreStamp(milliseconds: 0, epoch: last.epoch + 1)
        return true
    }
}
