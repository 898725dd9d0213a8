import StellarAPI
import StellarBackup
import StellarCore
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.access.v1.Access`.
struct AccessService: Sendable {
    var parts: AccessParts
    var rotation: AuthorityRotation
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var publicAddress: String
    var retirement: RetirementWatch?

    var service: RPCService {
        RPCService(
            name: StellarMethods.Access.serviceName,
            methods: admissionMethods + credentialMethods + addressMethods
        )
    }

    private var admissionMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Access.authority) { (_: Google_Protobuf_Empty, _) in
                var response = AccessAuthorityResponse()
                response.certificate = try parts.identity.authority.certificate
                response.replaced = parts.records.notices
                response.cluster = parts.identity.own.cluster
                return response
            },
            .bidirectional(StellarMethods.Access.join) {
                (requests: Admissions.Requests, responses: Admissions.Responses, call) in
                try await parts.admissions.join(requests, responses, call.caller)
            },
            .unary(StellarMethods.Access.status) { (_: Google_Protobuf_Empty, _) in
                var response = AccessStatusResponse()
                response.cluster = parts.identity.own.cluster
                if let end = parts.records.windowEnd(now: WallClock.now()) { response.windowEnd.seconds = end }
                response.tokens = parts.tokens.list()
                let results = await cluster.everywhere(cluster.members()) {
                    parts.admissions.waitingHosts()
                } there: {
                    try await $0.waitingHosts()
                }
                response.waiting = results.compactMap(\.value).flatMap(\.self)
                response.missing = results.missing()
                return response
            },
            .unary(StellarMethods.Access.admit) { (request: AccessAdmitRequest, _) in try await admit(request) },
            .unary(StellarMethods.Access.changeWindow) { (request: AccessChangeWindowRequest, _) in
                let length = request.length.duration.components.seconds
                guard length > 0 else { return try await parts.records.closeWindow() }
                try await parts.records.openWindow(.manual, length: length, now: WallClock.now())
            },
            .unary(StellarMethods.Access.createToken) { (request: AccessCreateTokenRequest, caller) in
                var response = try await parts.tokens.create(request, by: caller.name)
                response.joinFlags = await cluster.joinFlags()
                return response
            },
            .unary(StellarMethods.Access.revokeToken) { (request: AccessRevokeTokenRequest, _) in
                try await parts.tokens.revoke(request.id)
            },
        ]
    }

    private var credentialMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Access.grant) { (request: AccessGrantRequest, caller) in
                try await withAddresses(parts.credentials.grant(request, by: caller.name))
            },
            .unary(StellarMethods.Access.credentials) { (_: Google_Protobuf_Empty, _) in
                let all = parts.records.allCredentials() + parts.credentials.bearerTokens.credentials
                return AccessCredentialsResponse.with { $0.credentials = all }
            },
            .unary(StellarMethods.Access.revoke) { (request: AccessRevokeRequest, _) in
                try await parts.credentials.revoke(request.name)
            },
            .unary(StellarMethods.Access.removeNode) { (request: AccessRemoveNodeRequest, _) in
                try await parts.credentials.removeNode(
                    request.name,
                    isKnown: cluster.nodes().contains { $0.id == request.name }
                )
                do {
                    try await parts.gossipKeys.change(without: request.name)
                } catch  where StellarError(of: error).code == .notFound {
                    // To the caller, that code would mean that the node does not exist.
                    throw StellarError(.unavailable, StellarError(of: error).message)
                }
            },
            .unary(StellarMethods.Access.changeGossipKey) { (_: Google_Protobuf_Empty, _) in
                try await parts.gossipKeys.change()
            },
            .unary(StellarMethods.Access.changeAuthority) { (request: AccessChangeAuthorityRequest, _) in
                // Another rotation on this side would split the cluster for good. The notice can be forged, so it can be ignored.
                if !request.force, let problem = parts.gossipKeys.problems.first {
                    throw StellarError(.failedPrecondition, problem)
                }
                return try await rotation.run(isForced: request.force)
            },
        ]
    }

    private var addressMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Access.addresses) { (_: Google_Protobuf_Empty, caller) in
                var response = await listing(
                    apps: caller.identity?.apps ?? [],
                    includesSSH: caller.identity?.role.includes(.admin) ?? true
                )
                response.authority = try parts.identity.authority.certificate
                response.retired = await retirement?.turnsClientsAway() ?? false
                return response
            },
            .unary(StellarMethods.Access.setSSHAddress) { (request: AccessSetSSHAddressRequest, _) in
                try await ClientAddresses(store: cache.store, nodes: cluster.nodes())
                    .setSSHAddress(request.address, of: request.node)
            },
        ]
    }

    /// - Parameter patterns: The apps that the login is limited to. It gets only their domains.
    private func listing(apps patterns: [String], includesSSH: Bool) async -> AccessAddressesResponse {
        let login: Requester = Requester(role: .view, apps: patterns)
        let apps: [App] = cache.current.apps.values.map(\.app).filter { login.covers(app: $0.name) }
        var response = ClientAddresses(store: cache.store, nodes: await cluster.nodes())
            .listing(apps: apps, publicAddress: publicAddress, includesSSH: includesSSH)
        response.cluster = parts.identity.own.cluster
        return response
    }

    private func withAddresses(_ login: AccessGrantResponse) async -> AccessGrantResponse {
        var login = login
        let listed = await listing(apps: login.credential.apps, includesSSH: false)
        login.addresses = listed.addresses
        login.domains = listed.domains
        return login
    }

    /// Asks all nodes, because a joining node waits only at the node that it contacted.
    private func admit(_ request: AccessAdmitRequest) async throws {
        let results = await cluster.everywhere {
            try parts.admissions.admit(request.name, code: request.code)
        } there: {
            try await $0.admit(request)
        }
        guard !results.contains(where: { $0.value != nil }) else { return }
        let errors = results.compactMap { $0.failure }
        throw errors.first { $0.code != .notFound } ?? errors.first
            ?? RPCError(.notFound, "no node named \(request.name) is waiting to be admitted")
    }
}
