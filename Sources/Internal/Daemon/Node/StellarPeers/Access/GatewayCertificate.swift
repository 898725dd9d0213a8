package import StellarRPC
import StellarSystem
import Synchronization

/// The TLS certificate of the HTTP gateway, issued by the cluster's CA.
///
/// HTTP clients verify an address or a host name, which the node's own certificate does not have.
package final class GatewayCertificate: Sendable {
    private let identity: NodeIdentity
    private let hosts: @Sendable () -> [String]
    /// The file with the certificate and its key.
    package let path: String
    /// The fingerprint of the CA that issued the current certificate, and the hosts that it is valid for.
    private let issued = Mutex<(issuer: [UInt8], hosts: [String])?>(nil)

    package init(identity: NodeIdentity, hosts: @escaping @Sendable () -> [String], directory: String) {
        self.identity = identity
        self.hosts = hosts
        path = "\(directory)/gateway.pem"
    }

    package var server: RPCTLSConfiguration.Server {
        var server = RPCTLSConfiguration.Server(identity: .init(certificateFile: path, privateKeyFile: path))
        server.requiresHTTP2 = false
        return server
    }

    /// Issues a certificate for a new key, on the first call and whenever the CA or the hosts have changed.
    package func update() throws {
        let authority = try identity.authority
        let hosts = Set(self.hosts()).sorted()
        try issued.withLock { issued in
            guard issued?.issuer != authority.fingerprint || issued?.hosts != hosts else { return }
            let key = try KeyPair()
            let certificate = try authority.issue(forHosts: hosts, publicKey: key.publicKey)
            try Disk.replace(path, with: certificate + key.pem, mode: 0o600)
            issued = (authority.fingerprint, hosts)
        }
    }
}
