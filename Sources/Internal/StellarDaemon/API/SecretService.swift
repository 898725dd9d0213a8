import FoundationEssentials
import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.secret.v1.Secrets`.
struct SecretService: Sendable {
    var applications: ApplicationService

    private var apps: Orchestrator { applications.apps }

    var service: RPCService {
        RPCService(
            name: StellarMethods.Secrets.serviceName,
            methods: [
                .serverStreaming(StellarMethods.Secrets.set) { (request: SecretsSetRequest, writer, call) in
                    try await applications.respond(writer, to: call) { try await set(request, by: $0, $1) }
                },
                .unary(StellarMethods.Secrets.list) { (request: SecretsListRequest, caller) in
                    var response = SecretsListResponse()
                    response.secrets = try list(request.name, for: caller)
                    response.missing = await apps.context.nodesWithUnseenChanges(to: request.name).map(\.missing)
                    return response
                },
                .unary(StellarMethods.Secrets.delete, checkedBy: applications.permissions) {
                    (request: SecretsDeleteRequest, _, requester) in
                    let (app, name) = try Self.parse(request.name)
                    try await apps.secrets.delete(name, of: app, toTrash: request.toTrash, by: requester)
                },
            ]
        )
    }

    private func set(
        _ request: SecretsSetRequest,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws {
        let (app, name) = try Self.parse(request.name)
        guard request.generate == request.value.isEmpty else {
            throw AppError(.invalidArgument, "provide a value or ask for a generated one, but not both")
        }
        var random = RandomSource.system
        let value = request.generate ? Array(AppSecrets.text(random.bytes(32)).utf8) : Array(request.value)
        let replaces = request.replace || !request.generate
        guard let command = try await apps.secrets.set(name, of: app, to: value, replaces: replaces, by: requester)
        else { return }
        try await apps.commands.run(command, by: requester, progress)
    }

    private func list(_ app: String, for caller: Caller) throws -> [SecretsSecret] {
        let desired = apps.context.cache.current.apps
        var names = Set(apps.context.store.keys(in: Tables.secrets).map(\.parent)).union(desired.keys)
        if !app.isEmpty {
            if let problem = Name.problem(with: app) { throw AppError(.invalidArgument, "app: \(problem)") }
            try caller.checkApps([app])
            names = [app]
        }
        return names.sorted().filter { caller.covers(Selection(app: $0)) }.flatMap { app in
            let secrets = apps.secrets.secrets(of: app)
            let versions = secrets.versions.merging(desired[app]?.app.secretVersions ?? [:]) { _, pinned in pinned }
            return versions.sorted(by: <).map { name, version in
                var message = SecretsSecret()
                message.name = "\(app).\(name)"
                message.version = version
                message.services = secrets.users(of: name)
                if let value = secrets.value(of: name, version: version) { message.updatedAt.seconds = value.createdAt }
                return message
            }
        }
    }

    private static func parse(_ text: String) throws -> (app: String, name: String) {
        let parts = text.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard parts.count == 2, Name.problem(with: parts[0]) == nil else {
            throw AppError(.invalidArgument, "invalid secret name: use APP.NAME, such as shop.db_password")
        }
        if let problem = Secret.problem(withName: parts[1]) { throw AppError(.invalidArgument, problem) }
        return (parts[0], parts[1])
    }
}
