import StellarAPI
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.nameserver.v1.Nameserver`, which manages DNS records.
struct NameserverService: Sendable {
    var directory: ServiceDirectory
    var nameserver: NodeNameserver
    /// Whether records may use names outside the private domains.
    var allowsForeign = false

    var service: RPCService {
        RPCService(
            name: StellarMethods.Nameserver.serviceName,
            methods: [
                .unary(StellarMethods.Nameserver.list) { (_: NameserverListRequest, _) in
                    var response = NameserverListResponse()
                    response.records = directory.records().map(NameserverRecord.init)
                    return response
                },
                .unary(StellarMethods.Nameserver.lookup) { (request: NameserverLookupRequest, _) in
                    var response = NameserverLookupResponse()
                    response.records = directory.records(of: request.query).map(NameserverRecord.init)
                    return response
                },
                .unary(StellarMethods.Nameserver.resolve) { (request: NameserverResolveRequest, _) in
                    let type = request.type.isEmpty ? "A" : request.type
                    let app = request.app.isEmpty ? nil : request.app
                    let answer = try await nameserver.ask(request.name, type: type, app: app)
                    var response = NameserverResolveResponse()
                    (response.code, response.explanation) = (answer.code, answer.explanation)
                    response.answers = answer.records.map { record in
                        .with {
                            ($0.name, $0.ttl) = (record.name, record.timeToLive)
                            ($0.type, $0.value) = (record.type, record.value)
                        }
                    }
                    return response
                },
                .unary(StellarMethods.Nameserver.create) { (request: NameserverCreateRequest, _) in
                    try await create(request)
                },
                .unary(StellarMethods.Nameserver.delete) { (request: NameserverDeleteRequest, _) in
                    try await directory.remove(try Self.kind(request.type), name: request.name)
                },
            ]
        )
    }

    private func create(_ request: NameserverCreateRequest) async throws {
        guard !request.name.isEmpty, request.name.utf8.count <= Self.maximumNameBytes else {
            throw RPCError(.invalidArgument, "invalid DNS name \"\(request.name.prefix(80))\"")
        }
        try Self.check(request.name, allowsForeign: allowsForeign)
        guard !request.records.isEmpty else {
            throw RPCError(.invalidArgument, "no records given for \(request.name); to remove the name, call Delete")
        }
        var made: [Record] = []
        for (index, record) in request.records.enumerated() {
            do {
                var record = try Record(record)
                if record.name.isEmpty { record.name = request.name }
                try Self.check(record.name, allowsForeign: allowsForeign)
                try record.validate()
                made.append(record)
            } catch let error as RPCError {
                throw error
            } catch {
                throw RPCError(.invalidArgument, "records[\(index)]: \(error)")
            }
        }
        try await directory.replace(request.name, with: made)
    }

    /// Checks that a record may use this name. A record for a public name would shadow it for every container.
    ///
    /// - Throws: `failedPrecondition` if the name is `localhost`, or is public and `allowsForeign` is false.
    static func check(_ name: String, allowsForeign: Bool) throws(RPCError) {
        guard name.lowercased() != "localhost" else {
            throw RPCError(.failedPrecondition, "cannot add records for localhost: the name is reserved (RFC 6761)")
        }
        guard !allowsForeign, !PrivateDomain.contains(name) else { return }
        throw RPCError(
            .failedPrecondition,
            "\(name) could be a public DNS name; use a name under .stellar or .internal, or start the daemon with "
                + "--foreign-records"
        )
    }

    /// The maximum length of a DNS name in text form, without the trailing dot (RFC 1035, section 2.3.4).
    private static let maximumNameBytes = 253

    /// Returns nil for UNKNOWN, which matches every record type.
    private static func kind(_ type: NameserverRecordType) throws -> Record.Kind? {
        guard type != .unknown else { return nil }
        do { return try Record.Kind(type) } catch { throw RPCError(.invalidArgument, "\(error)") }
    }
}
