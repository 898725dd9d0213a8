/// A node's monotonic clock. It can drift, and can jump forward as if the host had been suspended.
package struct SimulatedClock: Sendable {
    /// The clock's speed relative to real time.
    package private(set) var rate = 1.0
    /// A real moment, and the time of this clock then.
    private var realAnchor: Int64
    private var localAnchor: Int64

    init(real: Int64, local: Int64) {
        realAnchor = real
        localAnchor = local
    }

    /// The time of this clock at a real moment.
    func local(_ real: Int64) -> Int64 {
        let passed = real - realAnchor
        return localAnchor + (rate == 1 ? passed : Int64(Double(passed) * rate))
    }

    /// The first real moment at which this clock shows `local` or more.
    func real(_ local: Int64) -> Int64 {
        let passed = local - localAnchor
        guard rate != 1 else { return realAnchor + passed }
        var real = realAnchor + Int64(Double(passed) / rate)
        while self.local(real) < local { real += 1 }
        return real
    }

    mutating func run(at rate: Double, from real: Int64) {
        (localAnchor, realAnchor) = (local(real), real)
        self.rate = rate
    }

    mutating func step(by nanoseconds: Int64) {
        localAnchor += nanoseconds
    }
}
