import Glibc
import StellarSystem
import SystemPackage

/// Stores known peers in a text file, one per line: `endpoint state seconds name metadata`.
///
/// The name and metadata are percent-encoded. Saving replaces the file atomically and syncs it to disk.
package struct KnownPeersFile: Sendable {
    /// The header line, which identifies the format.
    private static let head = "stellar-peers 1"
    /// The maximum file size, enough for 4,000 peers with the longest names and metadata.
    private static let maximumBytes = 16 << 20

    package let path: String

    package init(path: String) {
        self.path = path
    }

    /// Loads the saved peers, skipping invalid lines.
    ///
    /// - Throws: ``KnownPeerStorageError`` if the file cannot be read or has an unknown format.
    package func load() async throws -> [KnownPeer] {
        guard let bytes = try read() else { return [] }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        guard lines.first.map(String.init) == Self.head else {
            throw KnownPeerStorageError("\(path) is not a peer file; delete it and restart to create a new one")
        }
        return lines.dropFirst().compactMap { Self.peer($0) }
    }

    package func save(_ peers: [KnownPeer]) async throws {
        let text = ([Self.head] + peers.map { Self.line($0) }).joined(separator: "\n") + "\n"
        do {
            try FileReplacement.replace(path, with: Array(text.utf8), mode: 0o600, isDurable: true)
        } catch {
            throw KnownPeerStorageError("cannot \(error.operation) \(error.path): \(error.reason)")
        }
    }

    // MARK: Lines

    static func line(_ peer: KnownPeer) -> String {
        let state = peer.hasLeft ? "left" : "seen"
        let metadata = PercentEncoding.encode(peer.metadata)
        return "\(peer.endpoint) \(state) \(peer.lastSeen) \(PercentEncoding.encode(Array(peer.name.utf8))) \(metadata)"
    }

    static func peer(_ line: Substring) -> KnownPeer? {
        let fields = line.split(separator: " ", omittingEmptySubsequences: false)
        guard fields.count == 5, let endpoint = GossipEndpoint(String(fields[0])), endpoint.port > 0,
            fields[1] == "left" || fields[1] == "seen", let lastSeen = Int64(fields[2]),
            let nameBytes = PercentEncoding.decode(fields[3]), let metadata = PercentEncoding.decode(fields[4])
        else { return nil }
        let name = String(decoding: nameBytes, as: UTF8.self)
        guard NodeName.isValid(name), metadata.count <= WireLimits.metadata else { return nil }
        let hasLeft = fields[1] == "left"
        return KnownPeer(name: name, endpoint: endpoint, hasLeft: hasLeft, lastSeen: lastSeen, metadata: metadata)
    }

    // MARK: The file

    private func read() throws -> [UInt8]? {
        if let bytes = ProcFile.bytes(path, limit: Self.maximumBytes) { return bytes }
        switch Errno(rawValue: errno) {
        case .noSuchFileOrDirectory: return nil
        case .fileTooLarge:
            throw KnownPeerStorageError(
                "\(path) is too large to be a peer file; delete it and restart to create a new one"
            )
        case let reason: throw KnownPeerStorageError("cannot read \(path): \(reason)")
        }
    }
}

/// Why known peers could not be loaded or saved.
package struct KnownPeerStorageError: Error, Sendable, Hashable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// Percent-encoding (RFC 3986 section 2.1).
enum PercentEncoding {
    static func encode(_ bytes: [UInt8]) -> String {
        var text = ""
        for byte in bytes {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"):
                text.unicodeScalars.append(Unicode.Scalar(byte))
            default:
                text += byte < 16 ? "%0" : "%"
                text += String(byte, radix: 16)
            }
        }
        return text
    }

    static func decode(_ text: Substring) -> [UInt8]? {
        var bytes: [UInt8] = []
        var rest = text.utf8[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let digits = String(rest.prefix(2)), digits.utf8.count == 2, let value = UInt8(digits, radix: 16)
            else {
                return nil
            }
            bytes.append(value)
            rest = rest.dropFirst(2)
        }
        return bytes
    }
}
