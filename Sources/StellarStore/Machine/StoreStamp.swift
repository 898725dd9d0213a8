package import StellarSystem

/// When a value was written, as a hybrid logical clock has it (Kulkarni et al., "Logical Physical Clocks", 2014): an epoch,
/// milliseconds since 1970, and a counter within one. A node that has seen a stamp gives only greater ones.
///
///     0 | epoch: 5 bits | milliseconds: 42 bits | counter: 16 bits
///
/// A node gives no stamp twice. So its stamps also number its writes, and a ``VersionVector`` needs no other numbers.
///
/// The nodes begin a new epoch when the milliseconds of their stamps are far ahead of all their clocks. Its stamps are
/// greater than all before, and have the right time again (``StoreMachine``, `+Clocks`).
package struct StoreStamp: RawRepresentable, Sendable, Hashable, Comparable, Codable {
    package var rawValue: UInt64

    private static let counterBits: UInt64 = 16
    private static let timeBits: UInt64 = 42

    /// Before all others.
    package static let zero = StoreStamp(rawValue: 0)
    /// The highest bit stays 0, so that stamps are in order as signed numbers, too.
    package static let lastEpoch: UInt8 = 31
    /// The first time that is too late: the year 2100. No later write could win against it.
    package static let latest = StoreStamp(milliseconds: 4_102_444_800_000, counter: 0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    package init(milliseconds: UInt64, counter: UInt16 = 0, epoch: UInt8 = 0) {
        rawValue =
            UInt64(epoch) << (Self.timeBits + Self.counterBits) | milliseconds << Self.counterBits | UInt64(counter)
    }

    package var epoch: UInt8 { UInt8(truncatingIfNeeded: rawValue >> (Self.timeBits + Self.counterBits)) }
    /// Since 1970.
    package var milliseconds: UInt64 { rawValue >> Self.counterBits & (1 << Self.timeBits - 1) }
    package var counter: UInt16 { UInt16(truncatingIfNeeded: rawValue) }

    /// Whether a clock can have given it: it is before ``latest`` in its epoch.
    package var isPossible: Bool { epoch <= Self.lastEpoch && milliseconds < Self.latest.milliseconds }

    package static func < (left: StoreStamp, right: StoreStamp) -> Bool { left.rawValue < right.rawValue }
}

/// A moment on two clocks: the monotonic one for deadlines, the wall clock for stamps and ages.
package struct StoreTime: Sendable, Hashable {
    package var monotonic: MonotonicTime
    /// Since 1970. Can jump forward and back.
    package var unixMilliseconds: UInt64

    package init(monotonic: MonotonicTime, unixMilliseconds: UInt64) {
        self.monotonic = monotonic
        self.unixMilliseconds = unixMilliseconds
    }
}

/// Gives stamps: each is greater than all that it gave or saw before.
struct StoreClock: Sendable, Hashable {
    /// The last one given or seen.
    private(set) var last = StoreStamp.zero

    /// - Parameter wall: The time in milliseconds since 1970.
    /// - Returns: nil from ``StoreStamp/latest`` on, where the wall clock is decades wrong.
    mutating func next(wall: UInt64) -> StoreStamp? {
        let wall = StoreStamp(milliseconds: min(wall, StoreStamp.latest.milliseconds), epoch: last.epoch)
        // A full counter runs over into the milliseconds, which is as good.
        let stamp = max(wall, StoreStamp(rawValue: last.rawValue + 1))
        guard stamp.isPossible else { return nil }
        last = stamp
        return stamp
    }

    /// Notes a stamp. One that is too late changes nothing.
    mutating func observe(_ stamp: StoreStamp) {
        if stamp.isPossible { last = max(last, stamp) }
    }

    /// The next stamps are of a new epoch.
    ///
    /// - Returns: false after the last epoch.
    mutating func beginEpoch() -> Bool {
        guard last.epoch < StoreStamp.lastEpoch else { return false }
        last = StoreStamp(milliseconds: 0, epoch: last.epoch + 1)
        return true
    }
}
