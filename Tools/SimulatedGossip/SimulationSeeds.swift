/// The seeds of simulated runs.
package enum SimulationSeeds {
    /// Seeds and ranges of seeds: `7`, `1-64`, `1-64,100`. nil for any other text.
    package static func parse(_ text: String) -> [UInt64]? {
        var seeds: [UInt64] = []
        for part in text.split(separator: ",") {
            let ends = part.split(separator: "-").map { UInt64($0) }
            guard ends.count <= 2, let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last else {
                return nil
            }
            seeds += first...last
        }
        return seeds
    }

    /// New seeds, so that each run covers new scenarios.
    package static func fresh(_ count: Int = 64) -> [UInt64] {
        var random = SystemRandomNumberGenerator()
        return (0..<count).map { _ in random.next() >> 32 }
    }

    /// The seeds of `make test`, which are the same in every run.
    package static let fixed: ClosedRange<UInt64> = 1...48
}
