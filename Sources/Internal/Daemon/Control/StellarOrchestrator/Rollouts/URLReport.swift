import StellarCore

/// The state of one of an app's URLs at the end of a deploy, and the text that the user sees.
package struct URLReport: Sendable, Hashable {
    package enum Response: Sendable, Hashable {
        case status(Int)
        /// The proxy answered instead of the app, with this error type from RFC 9209.
        case proxyError(status: Int, type: String)
        /// The app accepted the request, but did not answer within ``URLReport/responseTimeout``.
        case timedOut
        case failed(String)
    }

    package enum DNSProblem: Sendable, Hashable {
        /// The name has no record, or the node's resolver did not answer in time.
        case unresolved
        /// The name resolves only to these addresses, and none of them belongs to a node.
        case elsewhere([String])
    }

    /// Generous, because many apps are slow to answer their first request.
    package static let responseTimeout = Duration.seconds(30)

    /// The service, as `app.service`.
    var service: String
    var host: String
    package var url: String
    /// nil if the URL was not requested.
    package var response: Response?
    package var dnsProblem: DNSProblem?
    package var isCertificatePending = false
    /// Whether the previous version did not answer properly either.
    package var wasFailing = false

    package init(service: String, host: String, url: String, response: Response? = nil) {
        self.service = service
        self.host = host
        self.url = url
        self.response = response
    }

    /// The status that a visitor gets; nil if it is unknown.
    var status: Int? { if case .status(let status) = response, !isCertificatePending { status } else { nil } }

    var warnings: [String] { [requestWarning, dnsWarning, certificateWarning].compactMap(\.self) }

    /// The reason the deploy must fail although its replicas are ready; nil if the URL works or could not be tested.
    var failure: String? {
        switch response {
        case .status(let status) where status >= 500 && !wasFailing:
            "\(url) responded with status \(status) (see: \(Remedy("logs", service)))"
        case .proxyError(let status, let type):
            "the proxy cannot reach \(service) for \(url) (status \(status), \(type)). "
                + "Check that it listens on 0.0.0.0 and on the endpoint's port, with a trusted certificate if it uses HTTPS (see: \(Remedy("logs", service)))"
        case .timedOut:
            "\(url) did not respond within \(GoDuration.format(Self.responseTimeout)) (see: \(Remedy("logs", service)))"
        case .status, .failed, nil: nil
        }
    }

    private var requestWarning: String? {
        if wasFailing, case .status(let status) = response, status >= 500 {
            return "\(url) responded with status \(status). It was failing before this deploy too"
        }
        guard case .failed(let reason) = response else { return nil }
        return "cannot request \(url) through the proxy: \(reason). See: \(Remedy("proxy", "list", "--status"))"
    }

    private var dnsWarning: String? {
        switch dnsProblem {
        case nil: nil
        case .unresolved:
            "cannot resolve \(host). If it has no DNS A record yet, add one with the public address of a node."
        case .elsewhere(let addresses):
            "\(host) resolves to \(addresses.joined(separator: ", ")), which is not an address of a node. Unless a NAT "
                + "or load balancer forwards it to this cluster, change the DNS record to the public address of a node."
        }
    }

    private var certificateWarning: String? {
        guard isCertificatePending else { return nil }
        return "the certificate for \(host) is still pending. It is issued once the name points to this cluster and "
            + "port 80 is reachable from the internet. See: \(Remedy("proxy", "list", "--certs"))"
    }
}
