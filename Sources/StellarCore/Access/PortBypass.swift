/// A published port that reaches the same container port as a protected endpoint.
package struct PortBypass {
    var place: PublishedPort.Place
    package var number: Int
    package var containerPort: UInt16
    package var protection: String
    package var url: String

    /// Whether a user who has accepted this one need not be asked about `other`.
    func covers(_ other: PortBypass) -> Bool {
        number == other.number && containerPort == other.containerPort
            && (place == other.place || place == .everywhere || place == .allIPv4)
    }
}

extension Service {
    fileprivate var bypasses: [PortBypass] {
        var found: [PortBypass] = []
        for port in ports where port.transport == .tcp && !port.place.isLoopback {
            var seen: Set<UInt16> = []
            for endpoint in endpoints where endpoint.protocol == .http {
                let offset: Int = Int(endpoint.port) - Int(port.containerPort)
                guard (0..<port.ports.count).contains(offset), let http = endpoint.http,
                    let protection = http.protection,
                    seen.insert(endpoint.port).inserted
                else { continue }
                found.append(
                    PortBypass(
                        place: port.place,
                        number: Int(port.ports.lowerBound) + offset,
                        containerPort: endpoint.port,
                        protection: protection,
                        url: (endpoint.host ?? "") + http.path
                    )
                )
            }
        }
        return found
    }
}

extension PublishedPort.Place {
    package var isLoopback: Bool {
        if case .subnet(let subnet) = self { return subnet.prefixLength >= 8 && subnet.network.octets[0] == 127 }
        return self == .interface("lo")
    }
}

extension App {
    /// The bypasses that `old` did not have, each with its service's name.
    package func newBypasses(since old: App?) -> [(service: String, bypass: PortBypass)] {
        services.flatMap { service -> [(service: String, bypass: PortBypass)] in
            let known: [PortBypass] = old?.service(named: service.name)?.bypasses ?? []
            return service.bypasses.filter { bypass in !known.contains { $0.covers(bypass) } }.map {
                (service.name, $0)
            }
        }
    }
}
