import StellarCore
import StellarPlanning

/// Builds a replica's DNS records: A, TXT and one SRV per endpoint under its own name, and the same without TXT under
/// its service's name.
enum SlotRecords {
    /// - Parameter isServiceHealthy: Whether any replica is serving. If none is, the service's name lists all that run.
    static func all(of id: ContainerID, _ replica: Replica, on node: String, isServiceHealthy: Bool = true) -> [Record]
    {
        let own = records(of: id, replica, on: node)
        guard replica.isServing || !isServiceHealthy else { return own }
        // Publish the A and SRV records under the service's name too. The SRV targets remain the replica's own name.
        let shared = own.filter { $0.type != .txt }.map { record in
            var record = record
            record.name = id.serviceDNSName
            return record
        }
        return own + shared
    }

    private static func records(of id: ContainerID, _ replica: Replica, on node: String) -> [Record] {
        let name = id.dnsName
        let updated = WallClock.rfc3339(replica.startedAt)
        var records = [
            Record(type: .a, name: name, value: replica.address.description),
            Record(type: .txt, name: name, value: "node=\(node); updated=\(updated)"),
        ]
        for endpoint in replica.endpoints {
            let options = Record.SRVOptions(
                service: endpoint.service,
                protocol: endpoint.protocol,
                port: endpoint.port
            )
            records.append(Record(type: .srv, name: name, value: name, options: options))
        }
        return records
    }
}
