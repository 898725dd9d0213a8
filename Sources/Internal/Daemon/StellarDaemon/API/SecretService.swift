import FoundationEssentials
import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarPlanning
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
                    response.secrets = try list(request, for: caller)
                    response.missing = await apps.context.nodesWithUnseenChanges(to: request.name).map(\.missing)
                    return response
                },
                .unary(StellarMethods.Secrets.delete, checkedBy: applications.permissions) {
                    (request: SecretsDeleteRequest, _, requester) in
                    try await delete(request, by: requester)
                },
            ]
        )
    }

    private func set(
        _ request: SecretsSetRequest,
        by requester: Requester,
        _ progress: @escaping CommandProgressHandler
    ) async throws {
        let (app, name) = try Self.parse(request.name)
        guard [!request.value.isEmpty, request.generate, request.fromTrash].count(where: \.self) == 1 else {
            throw AppError(.invalidArgument, "provide a value, or ask for a generated one or for one from the trash")
        }
        guard request.fromTrash || request.item.isEmpty else {
            throw AppError(.invalidArgument, "item requires from_trash")
        }
        var random = RandomSource.system
        let value = request.generate ? Array(AppSecrets.text(random.bytes(32)).utf8) : Array(request.value)
        let replaces = request.replace || !request.generate
        let command: AppCommand? =
            if request.fromTrash {
                try await apps.secrets.setFromTrash(name, of: app, item: request.item.nonEmpty, by: requester)
            } else {
                try await apps.secrets.set(name, of: app, to: value, replaces: replaces, by: requester)
            }
        if let command { try await apps.commands.run(command, by: requester, progress) }
    }

    private func delete(_ request: SecretsDeleteRequest, by requester: Requester) async throws {
        let (app, name): (String, String) = try Self.parse(request.name)
        let allows: Bool = request.allowGeneratedSecret
        guard request.purge else {
            if request.trashOnly { throw AppError(.invalidArgument, "trash_only requires purge") }
            return try await apps.secrets.delete(name, of: app, allowsGenerated: allows, by: requester)
        }
        try await apps.secrets.purge(
            name,
            of: app,
            isTrashOnly: request.trashOnly,
            allowsGenerated: allows,
            by: requester
        )
    }

    private func list(_ request: SecretsListRequest, for caller: Caller) throws -> [SecretsSecret] {
        let app: String = request.name
        let desired = apps.context.cache.current.apps
        let keys: [NestedKey<String>] =
            apps.context.store.keys(in: Tables.secrets) + apps.context.store.keys(in: Tables.secretTrash)
        var names = Set(keys.map(\.parent)).union(desired.keys)
        if !app.isEmpty {
            if let problem = Name.problem(with: app) { throw AppError(.invalidArgument, "app: \(problem)") }
            try caller.checkApps([app])
            names = [app]
        }
        return names.sorted().filter { caller.covers(Selection(app: $0)) }.flatMap { app -> [SecretsSecret] in
            let secrets = apps.secrets.secrets(of: app)
            guard !request.trash else { return secrets.trash.map { SecretsSecret($0, of: app) } }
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

extension SecretsSecret {
    fileprivate init(_ trashed: TrashedSecret, of app: String) {
        self.init()
        name = "\(app).\(trashed.name)"
        version = trashed.item
        trashedAt.seconds = trashed.time
    }
}
