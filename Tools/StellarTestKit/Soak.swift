import Glibc

/// Selects short or long runs of the fault tests. `make test` uses the short form. `make soak` selects the long form by
/// setting `STELLAR_SOAK` to the number of minutes for each randomized test.
package enum Soak {
    /// The minutes for each random test; nil for the short form.
    package static var minutes: Int? { getenv("STELLAR_SOAK").flatMap { Int(String(cString: $0)) } }

    /// Chooses the value of the short form or of the long form.
    package static func either<Value>(_ short: Value, long: Value) -> Value { minutes == nil ? short : long }

    /// The share of `cases` that this job runs, if `STELLAR_SOAK_PART` has a value such as `2/8`. Otherwise all of them.
    package static func part<Case>(of cases: some Sequence<Case>) -> [Case] {
        let text = getenv("STELLAR_SOAK_PART").map { String(cString: $0) } ?? ""
        let numbers = text.split(separator: "/").compactMap { Int($0) }
        return cases.enumerated().filter { numbers.count != 2 || $0.offset % numbers[1] == numbers[0] - 1 }.map(
            \.element
        )
    }

    /// Returns and prints the seed of a test: `STELLAR_SEED` if it is set, otherwise 1 in the short form and a new seed in the
    /// long form.
    package static func seed(_ what: String) -> UInt64 {
        let wanted = getenv("STELLAR_SEED").flatMap { UInt64(String(cString: $0)) }
        let seed = wanted ?? either(1, long: UInt64.random(in: 0...UInt64.max))
        print("\(what): seed \(seed)")
        return seed
    }

    /// Calls `body` with 1, 2, …: `short` times, or in the long form until its minutes are over.
    package static func rounds(_ short: Int, _ body: (Int) async throws -> Void) async throws {
        let end = minutes.map { ContinuousClock.now + .seconds(60 * $0) }
        var round = 1
        while end.map({ ContinuousClock.now < $0 }) ?? (round <= short) {
            try await body(round)
            round += 1
        }
    }
}
