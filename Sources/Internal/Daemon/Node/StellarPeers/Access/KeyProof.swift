import FoundationEssentials
import StellarAPI
package import StellarGossip
package import StellarRPC
import SwiftProtobuf

/// Authenticates gossip alive messages. A node signs its name, host and metadata with its own key.
///
/// The signature is the last field of the metadata, which a plain memberlist forwards without parsing. The public keys
/// are in the store. The incarnation number is not signed, so a refutation needs no new signature, and an old proof
/// stays valid for the metadata that it covers.
package enum KeyProof {
    /// The size of the protobuf field's tag and length.
    private static let headerBytes = 3
    /// The maximum number of metadata bytes that a proof uses.
    package static let maximumBytes = headerBytes + KeyPair.maximumSignatureBytes

    /// Returns the metadata with its proof appended.
    package static func append(
        to metadata: [UInt8],
        of node: String,
        at host: WireAddress,
        key: KeyPair
    ) throws -> [UInt8] {
        let signature = try key.signature(of: message(node, host, metadata[...]))
        return metadata + (try ElementPeer.with { $0.proof = Data(signature) }.serializedBytes() as [UInt8])
    }

    /// - Parameter keys: The node's public keys from the store. If there are none, because either node is new, the
    ///   claim is accepted. The node still needs a certificate for every API call.
    package static func accepts(_ claim: Alive, keys: [[UInt8]]) -> Bool {
        guard !keys.isEmpty else { return true }
        guard let proof = try? ElementPeer(serializedBytes: claim.metadata).proof, !proof.isEmpty else { return false }
        let signed = message(claim.node, claim.address, claim.metadata.dropLast(headerBytes + proof.count))
        return keys.contains { (try? PublicKey($0))?.verifies(Array(proof), of: signed) ?? false }
    }

    /// NUL is a safe separator because names and addresses never contain it.
    private static func message(_ node: String, _ host: WireAddress, _ metadata: ArraySlice<UInt8>) -> [UInt8] {
        Array("stellar alive\0\(node)\0\(host)\0".utf8) + metadata
    }
}
