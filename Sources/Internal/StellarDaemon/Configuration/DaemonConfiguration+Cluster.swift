import StellarAPI
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

extension DaemonConfiguration {
    /// Returns warnings about gossip settings that are valid but probably unintended.
    func gossipWarnings(isEncrypted: Bool) -> [String] {
        var warnings: [String] = []
        let isOpen = !(HostPort(self.clusterAddress)?.isLoopback ?? true)
        if isOpen, !isEncrypted {
            warnings.append(
                "gossip is not encrypted: anyone who can reach \(self.clusterAddress) can join and mark nodes as failed"
                    + (StoreTrust(self, isEncrypted: false) == .gossip ? " and deploy apps" : "")
                    + "; set the same --gossip-key on all nodes"
            )
        }
        if isOpen, HostPort(announcedAddress)?.isLoopback ?? false {
            warnings.append(
                "the API listens only on \(self.grpcAddress), so other nodes cannot call this one"
                    + (StoreTrust(self, isEncrypted: isEncrypted) == .nobody
                        ? "; because gossip is not encrypted, this node does not sync its store with them" : "")
                    + "; set --agent-addr"
            )
        }
        return warnings
    }

    /// The warning for an open cluster, or nil if the API requires client certificates.
    var openWarning: String? {
        guard HostPort(self.grpcAddress) != nil, self.tlsServerClientCA.isEmpty else { return nil }
        let advice =
            self.tlsServerCertificate.isEmpty ? "create a new cluster without --insecure" : "set --tls-client-ca"
        return "anyone who can reach \(self.grpcAddress) has root access to this node; \(advice)"
    }

    /// Returns the TLS settings for calls to other nodes, or nil for plain text.
    ///
    /// Without explicit client settings, other nodes are assumed to be configured like this one: they use TLS if it
    /// does, have certificates from the same CA, and accept its certificate.
    func clientTLS() throws -> RPCTLSConfiguration.Client? {
        let isSaid = !self.tlsClientCertificate.isEmpty || !self.tlsClientKey.isEmpty || self.tlsInsecureSkipVerify
        if !isSaid, !self.tlsServerCertificate.isEmpty, self.tlsServerClientCA.isEmpty {
            return RPCTLSConfiguration.Client()
        }
        let isMutual = !self.tlsServerClientCA.isEmpty && (!isSaid || !self.tlsClientKey.isEmpty)
        let (certificate, key) =
            isSaid ? (self.tlsClientCertificate, self.tlsClientKey) : (self.tlsServerCertificate, self.tlsServerKey)
        guard isSaid || isMutual else { return nil }
        let files = ClientTLS(
            certificate: certificate.isEmpty ? nil : certificate,
            key: key.isEmpty ? nil : key,
            authorities: isMutual ? self.tlsServerClientCA : nil,
            skipVerification: self.tlsInsecureSkipVerify
        )
        do {
            return try files.configuration()
        } catch {
            throw StartError(
                "TLSClientKey needs TLSClientCertificate; set both, or only the certificate",
                status: .badConfiguration
            )
        }
    }
}
