/// An injectable random number generator. Simulations pass a seeded one.
package struct RandomSource: RandomNumberGenerator, Sendable {
    private let draw: @Sendable () -> UInt64

    /// The system's random number generator.
    package static let system = RandomSource {
        var random = SystemRandomNumberGenerator()
        return random.next()
    }

    /// - Parameter draw: Returns the next 64 random bits.
    package init(_ draw: @escaping @Sendable () -> UInt64) {
        self.draw = draw
    }

    package mutating func next() -> UInt64 { draw() }
}

extension RandomNumberGenerator {
    package mutating func bytes(_ count: Int) -> [UInt8] {
        (0..<count).map { _ in UInt8.random(in: .min ... .max, using: &self) }
    }
}
