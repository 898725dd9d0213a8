extension AppDecoder {
    /// Decodes entries such as `"8080:80"` or `{"port": "8080:80", "mode": "host"}`.
    mutating func ports(_ fields: DocumentReader.Fields) -> [PublishedPort] {
        let places = limitedList(fields, "ports", of: "strings such as \"8080:80\"")
        return places.filter { $0.node.unpublishedPorts == nil }.compactMap {
            PublishedPort.table.decode($0, with: &self)
        }
    }

    /// Adds an endpoint for each entry of `ports` that has no host port, unless that port already has an endpoint.
    mutating func addUnpublishedPorts(_ fields: DocumentReader.Fields, to endpoints: inout [Endpoint]) {
        guard case .array(let entries)? = fields.node("ports")?.value else { return }
        for entry in entries.prefix(AppFile.maximumListLength) {
            guard let (ports, kind) = entry.unpublishedPorts else { continue }
            for port in ports where !endpoints.contains(where: { $0.port == port && $0.protocol == kind }) {
                guard endpoints.count < AppFile.maximumListLength else {
                    let message = "creates more than \(AppFile.maximumListLength) endpoints; list fewer ports"
                    return reader.report(fields.path("ports"), at: entry.offset, message)
                }
                endpoints.append(Endpoint(service: "\(kind.rawValue)-\(port)", protocol: kind, port: port))
            }
        }
    }

    /// Checks that no two published ports in the app overlap.
    mutating func checkPorts(_ services: [(service: Service, place: DocumentReader.Place)]) {
        var seen: [(port: PublishedPort, path: String)] = []
        for (service, place) in services {
            for (index, port) in zip(place.node.indicesOfPublishedPorts, service.ports) {
                let path = "\(place.path).ports[\(index)]"
                if let first = seen.first(where: { $0.port.overlaps(port) }) {
                    reader.report(path, at: place.node.offset, "overlaps \(first.path); publish each port only once")
                }
                seen.append((port, path))
                // This check is quadratic, so limit the number of entries.
                guard seen.count <= AppFile.maximumListLength else {
                    let limit = "the app has more than \(AppFile.maximumListLength) published port entries"
                    return reader.report("\(place.path).ports", at: place.node.offset, "\(limit); use ranges")
                }
            }
        }
    }
}

extension JSONNode {
    /// The container ports of an entry of `ports` that has no host port: `3000`, `53/udp` or `7000-7005`.
    fileprivate var unpublishedPorts: (ports: ClosedRange<UInt16>, kind: Endpoint.Kind)? {
        guard case .string(let text) = value, !text.contains(":"),
            let port = try? PublishedPort.parse("\(text.prefix { $0 != "/" }):\(text)")
        else { return nil }
        return (port.ports, port.transport == .udp ? .udp : .tcp)
    }

    /// The positions of the published ports in this service's `ports`.
    fileprivate var indicesOfPublishedPorts: [Int] {
        let entries = objectMembers?.first { $0.name.lowercased() == "ports" }?.node.arrayElements ?? []
        return entries.indices.filter { entries[$0].unpublishedPorts == nil }
    }
}
