import FoundationEssentials
package import StellarCore

/// Encodes DNS records in the original Stellar's format: a JSON array with numeric record types, and SRV options as a
/// protobuf `Any` that holds base64-encoded JSON.
package enum StoredRecords {
    static let optionsType = "stellar.io/services/nameserver/types.SRVOptions"

    private struct Stored: Codable {
        var type: Int?
        var name: String?
        var value: String?
        var options: Options?
        var ttl: UInt32?
    }

    private struct Options: Codable {
        var type_url: String
        var value: String
    }

    /// The value of an SRV record's options on the wire: JSON with Go's field names.
    struct SRV: Codable {
        var Service: String
        var `Protocol`: String
        var Priority: UInt16
        var Weight: UInt16
        var Port: UInt16
    }

    private static let kinds: [Record.Kind] = [.a, .cname, .mx, .txt, .srv, .aaaa, .caa]

    package static func encode(_ records: [Record]) -> [UInt8] {
        let stored = records.map { record in
            Stored(
                type: (kinds.firstIndex(of: record.type) ?? 0) + 1,
                name: record.name,
                value: record.value,
                options: record.options.map { options in
                    let srv = SRV(
                        Service: options.service,
                        Protocol: options.protocol,
                        Priority: options.priority,
                        Weight: options.weight,
                        Port: options.port
                    )
                    let value = (try? JSONEncoder().encode(srv)) ?? Data()
                    return Options(type_url: optionsType, value: value.base64EncodedString())
                },
                ttl: record.timeToLive == 0 ? nil : record.timeToLive
            )
        }
        return Array((try? JSONEncoder().encode(stored)) ?? Data())
    }

    package static func decode(_ bytes: [UInt8]) -> [Record]? {
        guard let stored = try? JSONDecoder().decode([Stored].self, from: Data(bytes)) else { return nil }
        return stored.compactMap { item in
            guard let type = item.type, kinds.indices.contains(type - 1) else { return nil }
            var options: Record.SRVOptions?
            if let value = item.options.flatMap({ Data(base64Encoded: $0.value) }),
                let srv = try? JSONDecoder().decode(SRV.self, from: value)
            {
                options = Record.SRVOptions(
                    service: srv.Service,
                    protocol: srv.Protocol,
                    priority: srv.Priority,
                    weight: srv.Weight,
                    port: srv.Port
                )
            }
            return Record(
                type: kinds[type - 1],
                name: item.name ?? "",
                value: item.value ?? "",
                options: options,
                timeToLive: item.ttl ?? 0
            )
        }
    }
}
