import StellarCore
import StellarPlatform
package import StellarRPC
import SwiftProtobuf

extension AccessReplacedAuthority {
    fileprivate static let statement = Array("stellar\0this certificate authority was replaced".utf8)

    /// Signs the notice with the key of the CA that is being replaced.
    package init(_ authority: CertificateAuthority) throws {
        guard let key = KeyPair(pem: authority.key) else {
            throw StellarError(.internalError, "the CA's key is damaged")
        }
        self.init()
        certificate = CertificateAuthority(announced: authority.certificate).certificate
        signature = Data(try key.signature(of: Self.statement))
    }
}

extension AccessAuthorityResponse {
    /// Whether the node proves that the CA with this certificate was replaced. The node itself need not be trusted.
    ///
    /// - Parameter pem: Only its first certificate counts.
    package func replaces(_ pem: String) -> Bool {
        guard let certificate = Certificate(pem: pem), let key = try? PublicKey(certificate.publicKey) else {
            return false
        }
        return replaced.contains {
            $0.certificate == certificate.pem
                && key.verifies(Array($0.signature), of: AccessReplacedAuthority.statement)
        }
    }
}

/// Asks a cluster's nodes whether the CA that this client trusts was replaced. A stolen node keeps the old CA, so it still looks
/// like the cluster, and is then the only node that an old login can connect to.
struct RotationCheck: Sendable, Equatable {
    /// The longest wait for nodes that do not respond.
    private static let limit = Duration.seconds(1)
    /// Once the public addresses have settled, private ones respond within this time or are out of reach.
    private static let grace = Duration.milliseconds(100)

    /// The trusted CA's certificate, in PEM format.
    var authority: String
    var addresses: [RPCAddress]
    /// The error if the CA was replaced.
    var failure: StellarError

    private enum Event: Sendable {
        case settled(isPublic: Bool, AccessAuthorityResponse?)
        case timeout
    }

    /// - Parameter ask: Calls an address without verifying it, and returns nil if that fails.
    /// - Throws: ``failure`` if any node proves it.
    func run(asking ask: @escaping @Sendable (RPCAddress) async -> AccessAuthorityResponse?) async throws {
        try await withThrowingTaskGroup(of: Event.self) { group in
            defer { group.cancelAll() }
            func end(after delay: Duration) {
                group.addTask {
                    try await Task.sleep(for: delay)
                    return .timeout
                }
            }
            for address in addresses { group.addTask { .settled(isPublic: address.isPublic, await ask(address)) } }
            end(after: Self.limit)
            var pending = addresses.count
            var pendingPublic = addresses.count(where: \.isPublic)
            // With one public node, the others are all at private addresses, and that node may be the stolen one.
            let hasPublicWitness = addresses.count { $0.isPublic && !$0.description.hasPrefix("[") } > 1
            while pending > 0, case .settled(let isPublic, let response)? = try await group.next() {
                if response?.replaces(authority) == true { throw failure }
                pending -= 1
                guard isPublic else { continue }
                pendingPublic -= 1
                if pendingPublic == 0, hasPublicWitness { end(after: Self.grace) }
            }
        }
    }
}

extension RPCAddress {
    fileprivate var isPublic: Bool {
        if case .tcp(let host, _) = self { PublicIP.contains(host) } else { false }
    }
}
