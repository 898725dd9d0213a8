package import FoundationEssentials
import StellarPlatform

/// A digest of content: `sha256:` and 64 lower-case hexadecimal digits (OCI image specification, "Descriptors,
/// digests"; `sha384` and `sha512` are accepted too).
package struct ContentDigest: Sendable, Hashable, CustomStringConvertible {
    /// The hash functions, with the length of their value in hexadecimal digits.
    package enum Algorithm: String, Sendable, CaseIterable {
        case sha256
        case sha384
        case sha512

        package var hexadecimalCount: Int {
            switch self {
            case .sha256: 64
            case .sha384: 96
            case .sha512: 128
            }
        }
    }

    package let algorithm: Algorithm
    /// The value alone, in lower-case hexadecimal digits.
    package let hexadecimal: String

    /// The digest in text form: `sha256:…`.
    package var description: String { "\(algorithm.rawValue):\(hexadecimal)" }

    /// Parses `algorithm:hex`. Returns nil for an unknown algorithm, a wrong length or anything but lowercase
    /// hexadecimal digits.
    package init?(_ text: some StringProtocol) {
        guard let colon = text.firstIndex(of: ":"), let algorithm = Algorithm(rawValue: String(text[..<colon])) else {
            return nil
        }
        let digits = text[text.index(after: colon)...].utf8
        guard digits.count == algorithm.hexadecimalCount,
            digits.allSatisfy({ (48...57).contains($0) || (97...102).contains($0) })
        else { return nil }
        self.algorithm = algorithm
        self.hexadecimal = String(text[text.index(after: colon)...])
    }

    package init(algorithm: Algorithm, bytes: some Sequence<UInt8>) {
        self.algorithm = algorithm
        self.hexadecimal = bytes.hexadecimal
    }

    /// The SHA-256 digest of `bytes`.
    package static func sha256(_ bytes: some ContiguousBytes) -> ContentDigest {
        var hasher = ContentHasher(.sha256)
        hasher.update(bytes)
        return hasher.finish()
    }
}

extension ContentDigest: Codable {
    package init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        let text = try container.decode(String.self)
        guard let digest = ContentDigest(text) else {
            throw DecodingError.dataCorruptedError(
                in: container,
                debugDescription: "invalid digest '\(text)': expected sha256: followed by 64 hexadecimal digits"
            )
        }
        self = digest
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}

/// Computes a ``ContentDigest`` incrementally.
package struct ContentHasher: ~Copyable {
    private var digest: Digest
    private let algorithm: ContentDigest.Algorithm

    package init(_ algorithm: ContentDigest.Algorithm) {
        self.algorithm = algorithm
        digest = Digest(bits: algorithm.hexadecimalCount * 4)
    }

    package mutating func update(_ bytes: some ContiguousBytes) { digest.update(bytes) }

    package consuming func finish() -> ContentDigest {
        let bytes = digest.finish()
        return ContentDigest(algorithm: algorithm, bytes: bytes)
    }
}

/// The chain id of a stack of layers. For the first layer it is its diff id; for each further layer the SHA-256 of the
/// chain id below, a space and the layer's diff id (OCI image specification, "Layer ChainID").
package enum ChainID {
    /// The chain id of every layer of the stack, bottom first.
    package static func chain(_ diffIDs: [ContentDigest]) -> [ContentDigest] {
        var chain: [ContentDigest] = []
        for diffID in diffIDs {
            guard let below = chain.last else {
                chain.append(diffID)
                continue
            }
            chain.append(.sha256(Array("\(below) \(diffID)".utf8)))
        }
        return chain
    }
}
