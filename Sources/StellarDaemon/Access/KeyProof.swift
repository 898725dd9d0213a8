import FoundationEssentials
import StellarAPI
import StellarGossip
import StellarRPC
import SwiftProtobuf

/// Shows that an alive message is of the node that it names: its key signs name, host and metadata.
///
/// The signature is the last field of the metadata, which a plain memberlist passes on unread. The store has the public keys.
/// The incarnation is not signed, so a refutation costs nothing, and a proof stays valid for what the node once said.
enum KeyProof {
    /// Tag and length of the field.
    private static let headerBytes = 3
    /// What a proof takes of the metadata.
    static let maximumBytes = headerBytes + KeyPair.maximumSignatureBytes

    /// - Returns: the metadata with its proof.
    static func append(to metadata: [UInt8], of node: String, at host: WireAddress, key: KeyPair) throws -> [UInt8] {
        let signature = try key.signature(of: message(node, host, metadata[...]))
        return metadata + (try ElementPeer.with { $0.proof = Data(signature) }.serializedBytes() as [UInt8])
    }

    /// - Parameter keys: those that the store has for the node. Without one, nothing can be checked: the node is new, or this
    ///   one is. It still needs a certificate for each call.
    static func accepts(_ claim: Alive, keys: [[UInt8]]) -> Bool {
        guard !keys.isEmpty else { return true }
        guard let proof = try? ElementPeer(serializedBytes: claim.metadata).proof, !proof.isEmpty else { return false }
        let signed = message(claim.node, claim.address, claim.metadata.dropLast(headerBytes + proof.count))
        return keys.contains { (try? PublicKey($0))?.verifies(Array(proof), of: signed) ?? false }
    }

    /// Names and addresses have no NUL.
    private static func message(_ node: String, _ host: WireAddress, _ metadata: ArraySlice<UInt8>) -> [UInt8] {
        Array("stellar alive\0\(node)\0\(host)\0".utf8) + metadata
    }
}
