import ArgumentParser
import StellarCompose
import StellarCore
import Synchronization

/// Turns the names on a command line into full names: in the project `shop`, `web` is `shop.web`, and no name is `shop`.
struct NameResolver {
    /// The kind of command, which decides how to resolve a name that is both a service and an app.
    enum Use {
        /// The service wins.
        case read
        /// The name is refused, unless the app is the project itself. Then the service wins.
        case change
        /// The name is refused.
        case destroy
        /// The app wins, because the command is about whole apps.
        case app
    }

    private final class Hint: Sendable {
        let text = Mutex<String?>(nil)
    }

    @TaskLocal private static var hint: Hint?

    let project: ProjectOutline
    /// Whether `-p` or `--environment` named the project. All names then belong to it.
    let isNamed: Bool
    /// The cluster's name in confirmation prompts.
    let cluster: String
    /// Returns the services of a deployed app, or nil if there is no such app.
    let deployedServices: (_ app: String) async throws -> [String]?

    /// Runs a command, and lists the project's services if a name that is not one of them may have caused its failure.
    ///
    /// The resolver cannot refuse such a name, because it may be an image, or an app that was deleted.
    static func explainingUnknownNames(in command: () async -> Failure?) async -> Failure? {
        let hint = Hint()
        var failure = await $hint.withValue(hint) { await command() }
        if failure?.status == .notFound, let text = hint.text.withLock({ $0 }) { failure?.notes.append(text) }
        return failure
    }

    /// Returns the project's app, or throws if there is no project.
    func app() throws -> String {
        if let app = project.app { return app }
        guard let problem = project.problem else { throw ValidationError("you must specify an application name") }
        throw Failure(problem.diagnostics, notes: ["Fix the project, or name the app with -p."])
    }

    /// Resolves apps, services and replicas. No names stand for the project's app.
    func targets(_ names: [String], for use: Use) async throws -> [String] {
        var targets: [String] = []
        for name in names {
            let target = try await target(name, for: use)
            if !targets.contains(target) { targets.append(target) }
        }
        return names.isEmpty ? [try app()] : targets
    }

    /// Resolves an app, a service or a replica. Nil stands for the project's app.
    func target(_ name: String?, for use: Use) async throws -> String {
        guard let name else { return try app() }
        guard !name.isEmpty else { throw ValidationError("you must specify an application name") }
        if use == .app, name == project.app { return name }
        if let service = try await service(name) { return try await choose(service, orApp: name, for: use) }
        if !name.contains(".") { noteProblem() }
        if use != .app, !name.contains("."), name != project.app, !project.services.isEmpty {
            let services = project.services.sorted().joined(separator: ", ")
            Self.hint?.text.withLock { $0 = "\(name) is not one of this project's services: \(services)".singleLine }
        }
        guard isNamed, let app = project.app, name.prefix(while: { $0 != "." }) != app else { return name }
        throw Failure("\(name.singleLine) not found in \(app) (see: \(Remedy("ps", "-p", app)))", status: .notFound)
    }

    /// Resolves the name of a command that covers the whole cluster by default. Only `-p` changes that default.
    func filter(_ name: String?, for use: Use) async throws -> String? {
        name == nil && !isNamed ? nil : try await target(name, for: use)
    }

    /// Warns if there is a project whose name cannot be read.
    func noteProblem() {
        guard let problem = project.problem else { return }
        Console.current.note("warning: ignoring this directory's project: \(problem)".singleLine)
    }

    /// Like ``filter(_:for:)``, for volumes.
    func volumes(_ names: [String], for use: Use) async throws -> [String] {
        var volumes: [String] = []
        for name in names { volumes.append(try await volume(name, for: use)) }
        return names.isEmpty && isNamed ? [try app()] : volumes
    }

    /// Resolves a name in a backup. Only volumes have short names there, because its apps may no longer exist.
    func backupEntry(_ name: String, for use: Use) async throws -> String {
        name != project.app && (isNamed || project.volumes.contains(name)) ? try await volume(name, for: use) : name
    }

    /// Resolves a volume, or the app, service or replica that uses it.
    func volume(_ name: String, for use: Use) async throws -> String {
        guard let app = project.app else { return try await target(name, for: use) }
        let isVolume = project.volumes.contains(name) || isNamed && name != app && !name.isEmpty && !name.contains(".")
        guard isVolume else { return try await target(name, for: use) }
        return try await choose("\(app).\(Name.suggestion(for: name))", orApp: name, for: use)
    }

    /// Returns the full name for `SERVICE` or `SERVICE.REPLICA`, or nil if the project has no such service.
    func service(_ name: String) async throws -> String? {
        guard let app = project.app else { return nil }
        var key = name
        if !project.services.contains(name), let dot = name.lastIndex(of: "."), UInt(name[dot...].dropFirst()) != nil {
            key = String(name[..<dot])
        }
        let service = ComposeNames(project: app).service(key)
        if !project.services.contains(key) {
            // The files may be missing, or differ from those that were deployed.
            guard !key.contains(where: { "./:".contains($0) }),
                try await deployedServices(app)?.contains(service) == true
            else { return nil }
        }
        return "\(app).\(service)\(name.dropFirst(key.count))"
    }

    /// Chooses between a part of the project and the app that `name` would select anywhere else.
    private func choose(_ part: String, orApp name: String, for use: Use) async throws -> String {
        guard use != .read, !isNamed, let app = Selection(name)?.app, use != .change || app != project.app,
            let services = try await deployedServices(app)
        else { return part }
        if let service = Selection(name)?.service, !services.contains(service) { return part }
        if use == .app || services.map({ "\(app).\($0)" }) == [part] { return name }
        let whole = use == .destroy ? "write -p \(app) instead of the name" : "run the command outside this project"
        throw Failure(
            "\(name) is ambiguous: it is both an app and a part of this project",
            notes: ["Write \(part) in full. For the app \(app), \(whole)."]
        )
    }

    /// Asks before a command acts on targets that the user did not spell out.
    ///
    /// - Parameter action: a capitalized verb, such as `Stop`.
    func confirm(_ action: String, _ targets: [String], yes: Bool) throws {
        guard !yes else { return }
        let subject = "\(targets.joined(separator: ", ")) on \(cluster)".singleLine
        guard Console.current.isInteractive else {
            throw Failure("this would \(action.lowercased()) \(subject); to confirm, add --yes")
        }
        guard Console.current.confirm("\(action) \(subject)?") else { throw Failure("nothing was changed") }
    }
}
