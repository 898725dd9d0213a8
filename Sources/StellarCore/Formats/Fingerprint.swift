/// Returns the 64-bit FNV-1a hash of `text` as 16 hexadecimal digits. The hash is not cryptographically secure.
package func fingerprint(of text: String) -> String {
    let digits = String(fnv1a(text), radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
}

func fnv1a(_ text: String) -> UInt64 {
    text.utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x0000_0100_0000_01B3 }
}

extension Sequence {
    /// The elements in an order that depends on `key`. Nodes that see the same elements get the same order, so they can divide
    /// work without an election (rendezvous hashing; Thaler and Ravishankar, 1998).
    package func ranked(for key: String, by name: (Element) -> String) -> [Element] {
        map { element in
            // The last bytes hardly affect the high bits of FNV-1a, so mix them with the finalizer of SplitMix64.
            var weight = fnv1a("\(key) \(name(element))")
            weight = (weight ^ weight >> 30) &* 0xBF58_476D_1CE4_E5B9
            weight = (weight ^ weight >> 27) &* 0x94D0_49BB_1331_11EB
            return (rank: (weight ^ weight >> 31, name(element)), element: element)
        }.sorted { $0.rank < $1.rank }.map(\.element)
    }
}
