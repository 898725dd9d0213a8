/// Compares incarnation numbers using serial number arithmetic (RFC 1982). The successor of 2³² - 1 is 1.
///
/// memberlist compares incarnations as plain integers, so a forged message with the maximum value can never be refuted.
/// Here every incarnation has a successor. The two schemes agree in normal operation, because incarnations start at 1
/// and no cluster lives long enough for 2³¹ refutations.
enum Incarnation {
    private static let half: UInt32 = 1 << 31

    static func isLater(_ one: UInt32, than other: UInt32) -> Bool {
        let distance = one &- other
        // RFC 1982 leaves numbers exactly 2³¹ apart unordered. Break the tie, or neither side would yield.
        return distance != 0 && (distance < half || distance == half && one < other)
    }

    /// The next incarnation. It is never zero, because a memberlist peer ignores an alive message with incarnation
    /// zero.
    static func after(_ incarnation: UInt32) -> UInt32 {
        incarnation == .max ? 1 : incarnation + 1
    }
}
