import SeededRandom

extension SplitMix64 {
    mutating func oneIn(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &self) == 0 }

    /// A random element of an array that is not empty.
    mutating func pick<Value>(_ values: [Value]) -> Value { values[.random(in: values.indices, using: &self)] }
}
