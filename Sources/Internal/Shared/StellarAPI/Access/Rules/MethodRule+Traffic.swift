import StellarRPC
import SwiftProtobuf

private typealias Nameserver = StellarMethods.Nameserver
private typealias Network = StellarMethods.Network
private typealias Proxy = StellarMethods.Proxy

extension MethodRule {
    /// The network, DNS and the proxy.
    static let trafficRules: [MethodRule] = network + nameserver + proxy

    private static let network: [MethodRule] = [
        MethodRule(Network.getSubnet, .role(.view), .reads, scope: .open),
        MethodRule(Network.overview, .role(.view), .reads, scope: .open),
        MethodRule(Network.ports, .role(.view), .reads, scope: .open, filter: .ports),
        MethodRule(Network.getIP, .role(.view), .reads),
        // The network plugin makes these two calls for every container, which cannot restart without them.
        MethodRule(
            Network.allocateIP,
            .role(.admin),
            .changes("called Network/AllocateIP"),
            flags: [.servedWhenRetired, .quietOnUnixSocket]
        ),
        MethodRule(
            Network.releaseIP,
            .role(.admin),
            .changes("called Network/ReleaseIP"),
            flags: [.servedWhenRetired, .quietOnUnixSocket]
        ),
    ]

    private static let nameserver: [MethodRule] = [
        MethodRule(Nameserver.lookup, .role(.view), .reads),
        MethodRule(Nameserver.list, .role(.view), .reads),
        MethodRule(
            Nameserver.resolve,
            .role(.view),
            .reads,
            scope: .app(\NameserverResolveRequest.app),
            filter: .answers
        ),
        MethodRule(
            Nameserver.create,
            .role(.admin),
            .changes("created DNS record"),
            subject: .of(\NameserverCreateRequest.name)
        ),
        MethodRule(
            Nameserver.delete,
            .role(.admin),
            .changes("deleted DNS record"),
            subject: .of(\NameserverDeleteRequest.name)
        ),
    ]

    private static let proxy: [MethodRule] = [
        MethodRule(Proxy.backends, .role(.view), .reads, scope: .open),
        MethodRule(Proxy.status, .role(.view), .reads, scope: .open),
        MethodRule(Proxy.certificates, .role(.view), .reads, scope: .open),
        MethodRule(
            Proxy.logs,
            .role(.view),
            .reads,
            scope: .apps { (request: ProxyLogsRequest) in request.app.isEmpty ? [] : [request.app] }
        ),
        MethodRule(Proxy.config, .role(.admin), .reads),
        MethodRule(
            Proxy.setCertificate,
            .role(.admin),
            .changes("changed the certificate of"),
            subject: .of(\ProxySetCertificateRequest.host)
        ),
    ]
}

extension ResponseFilter {
    fileprivate static let ports: ResponseFilter = .init { (list: inout NetworkPortsResponse, login) in
        list.ports.removeAll { !login.covers(name: $0.service) }
        list.clearPreview()
    }

    fileprivate static let answers: ResponseFilter = .init { (response: inout NameserverResolveResponse, _) in
        // The usual explanation tells another app's name from an unused one.
        if response.answers.isEmpty { response.explanation = "the app's containers get no record for this name" }
    }
}
