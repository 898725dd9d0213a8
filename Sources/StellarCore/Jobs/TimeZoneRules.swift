/// A time zone's offset from UTC at any time, read from a TZif file (RFC 8536).
///
/// Pass it to ``CronSchedule/next(after:in:)``.
public struct TimeZoneRules: Sendable {
    /// Times are seconds since 1970. Offsets are seconds east of UTC.
    struct Transition {
        var time: Int64
        /// The offset from ``time`` on.
        var offset: Int64
    }

    /// Coordinated Universal Time, which needs no file.
    public static let utc = TimeZoneRules()
    /// The size limit of a TZif file. The largest in the IANA database has about 4 KiB.
    package static let maximumFileBytes = 64 << 10
    /// The offsets that RFC 8536, section 3.2, recommends.
    private static let validOffsets: ClosedRange<Int64> = -89_999...93_599

    private var initialOffset: Int64 = 0
    /// Sorted by time.
    private var transitions: [Transition] = []
    /// The rule for times from the last transition on.
    private var footer: TimeZoneFooter?

    private init() {}

    /// Whether `name` has the form of an IANA zone name, such as `Europe/Berlin`. Such a name is safe to use in a path.
    package static func isValidName(_ name: String) -> Bool {
        let parts = name.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        // IANA names start with a capital letter. This excludes `localtime`, which differs from node to node.
        guard name.utf8.count <= 64, let first = name.utf8.first, Character(Unicode.Scalar(first)).isUppercase else {
            return false
        }
        return parts.allSatisfy { part in
            !part.isEmpty && part.allSatisfy { $0.isASCIILetterCode || $0.isASCIIDigitCode || "_+-".utf8.contains($0) }
        }
    }

    /// Parses a TZif file of version 2 or later, such as the content of `/usr/share/zoneinfo/Europe/Berlin`.
    ///
    /// Returns `nil` if the file is invalid, is larger than 64 KiB, or counts leap seconds.
    public init?(tzif: [UInt8]) {
        var input = tzif[...]
        // The file starts with a version 1 block, which has the same data with 32-bit times.
        guard tzif.count <= Self.maximumFileBytes, Block(from: &input, timeSize: 4) != nil,
            let block = Block(from: &input, timeSize: 8), let first = block.offsets.first,
            block.offsets.allSatisfy(Self.validOffsets.contains),
            block.types.allSatisfy({ Int($0) < block.offsets.count }),
            zip(block.times, block.times.dropFirst()).allSatisfy({ $0 < $1 }),
            input.popFirst() == UInt8(ascii: "\n"), let end = input.firstIndex(of: UInt8(ascii: "\n"))
        else { return nil }
        initialOffset = first
        transitions = zip(block.times, block.types).map { Transition(time: $0, offset: block.offsets[Int($1)]) }
        guard end > input.startIndex else { return }
        guard let footer = TimeZoneFooter(input[..<end]) else { return nil }
        self.footer = footer
    }

    /// The offset at `time`.
    package func offset(at time: Int64) -> Int64 {
        let passed = transitionCount(until: time)
        if passed == transitions.count, let footer { return footer.offset(at: time) }
        return passed == 0 ? initialOffset : transitions[passed - 1].offset
    }

    /// The first time strictly after `time` at which the offset may change.
    package func nextTransition(after time: Int64) -> Int64? {
        let passed = transitionCount(until: time)
        return passed < transitions.count ? transitions[passed].time : footer?.nextTransition(after: time)
    }

    /// The latest local time that a clock in this zone has shown by `time`. After the clock was set back, this is later than
    /// the current local time. `time` must be in ``CivilDate/supportedTimes``.
    func latestLocalTime(until time: Int64) -> Int64 {
        var latest = time + offset(at: time)
        var cursor = time - Int64(Self.validOffsets.count)
        while let transition = nextTransition(after: cursor), transition <= time {
            latest = max(latest, transition - 1 + offset(at: transition - 1))
            cursor = transition
        }
        return latest
    }

    /// The number of transitions at or before `time`.
    private func transitionCount(until time: Int64) -> Int {
        var low = 0
        var high = transitions.count
        while low < high {
            let middle = (low + high) / 2
            if transitions[middle].time <= time { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

/// A TZif header and its data block (RFC 8536, sections 3.1 and 3.2).
private struct Block {
    var times: [Int64]
    /// For each of ``times``, an index into ``offsets``.
    var types: [UInt8]
    var offsets: [Int64]

    init?(from input: inout ArraySlice<UInt8>, timeSize: Int) {
        let headerSize = 44
        guard input.count >= headerSize, input.starts(with: "TZif".utf8) else { return nil }
        let counts = Self.integers(in: input.prefix(headerSize).suffix(24), size: 4, stride: 4).map { Int($0) }
        let leapCount = counts[2]
        let timeCount = counts[3]
        let typeCount = counts[4]
        let size = timeCount * (timeSize + 1) + typeCount * 6 + counts[0] + counts[1] + counts[5]
        guard counts.allSatisfy({ $0 >= 0 }), leapCount == 0, input.count >= headerSize + size else { return nil }
        var data = input.dropFirst(headerSize)
        input = data.dropFirst(size)
        times = Self.integers(in: data.prefix(timeCount * timeSize), size: timeSize, stride: timeSize)
        data = data.dropFirst(timeCount * timeSize)
        types = Array(data.prefix(timeCount))
        offsets = Self.integers(in: data.dropFirst(timeCount).prefix(typeCount * 6), size: 4, stride: 6)
    }

    /// The signed big-endian integer of `size` bytes at the start of each record of `stride` bytes.
    private static func integers(in bytes: ArraySlice<UInt8>, size: Int, stride: Int) -> [Int64] {
        Swift.stride(from: bytes.startIndex, to: bytes.endIndex, by: stride).map { start in
            bytes[start + 1..<start + size].reduce(Int64(Int8(bitPattern: bytes[start]))) { $0 << 8 | Int64($1) }
        }
    }
}
