import StellarSystem

/// Tracks the age of tombstones and absent members, measured in the store's total uptime.
///
/// Wall clocks can jump, and stamps follow the fastest one. Ages therefore use the node's monotonic clock, accumulated
/// across daemon restarts. Nothing ages while the daemon is down.
///
/// Tombstones do not store their own age. Instead, the store records its version vector at the start of the current and
/// the previous generation. Anything that the older vector covers is at least one generation old, and is detected
/// before it is two generations old.
package struct StoreAges: Sendable, Hashable {
    /// The store's total uptime.
    package var ran = Duration.zero
    /// The value of ``ran`` at the start of the current generation.
    package var generation = Duration.zero
    /// The version vector at the start of the current generation.
    package var young = VersionVector()
    /// The version vector at the start of the previous generation.
    package var old = VersionVector()

    package init() {}

    /// Returns the ages at a later uptime.
    ///
    /// - Parameters:
    ///   - vector: The store's current version vector.
    ///   - length: The length of a generation.
    func advanced(to ran: Duration, _ vector: VersionVector, generation length: Duration) -> StoreAges {
        var ages = self
        ages.ran = ran
        if young.isEmpty || ran - generation >= length {
            (ages.old, ages.young, ages.generation) = (young, vector, ran)
        }
        return ages
    }
}

extension StoreAges {
    /// The stored form: ``ran`` and ``generation`` in milliseconds, then the two vectors.
    func encoded() -> [UInt8] {
        var writer = StoreWriter()
        writer.number(ran.wholeMilliseconds)
        writer.number(generation.wholeMilliseconds)
        writer.vector(young)
        writer.vector(old)
        return writer.bytes
    }

    init(_ bytes: [UInt8]) throws(StoreWireError) {
        var reader = StoreReader(bytes[...])
        ran = .milliseconds(Int64(clamping: try reader.number()))
        generation = .milliseconds(Int64(clamping: try reader.number()))
        (young, old) = (try reader.vector(), try reader.vector())
        try reader.end()
    }
}

extension Duration {
    /// The duration in whole milliseconds; 0 if it is negative.
    var wholeMilliseconds: UInt64 { UInt64(max(wholeNanoseconds / 1_000_000, 0)) }
}
