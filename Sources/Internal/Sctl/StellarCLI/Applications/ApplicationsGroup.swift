import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct ApplicationsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "applications",
        abstract: "Inspect an app, or use the long names of the app commands.",
        shouldDisplay: false,
        subcommands: [
            ApplicationsList.self, ApplicationsCreate.self, ApplicationsDelete.self, ApplicationsInspect.self,
            ApplicationsRestart.self, ApplicationsStop.self, ApplicationsStart.self, ApplicationsScale.self,
            ApplicationsHistory.self, ApplicationsRollback.self,
        ],
        aliases: ["apps", "app"]
    )
}

/// An argument that names an app, a service or a replica.
enum ApplicationName {
    /// Returns the app in `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`. Invalid names are left for the daemon to report.
    static func app(of name: String) -> String { Selection(name)?.app ?? name }
}

extension ProxyStatusResponse {
    /// A status with only the ports, for formatting URLs.
    init(ports: (http: Int, https: Int)) {
        self.init()
        httpPort = UInt32(ports.http)
        httpsPort = UInt32(ports.https)
    }
}

extension Verb {
    /// Fetches an app, with only the replicas that `name` selects.
    ///
    /// - Throws: `Failure` if `name` is a service or a replica that the app does not have.
    func app(selectedBy name: String) async throws -> ApplicationApp {
        var app = try await withCluster { client in
            try await client.query { try await $0.application.get(ApplicationName.app(of: name)) }
        }
        guard let selection = Selection(name), selection.service != nil else { return app }
        app.replicas.removeAll { ContainerID($0.name).map(selection.contains) != true }
        if app.replicas.isEmpty { throw Failure("\(name) not found, or it has 0 replicas", status: .notFound) }
        return app
    }

    /// Sorts services so that each comes after those that it depends on.
    ///
    /// - Throws: `Failure` if one of several names is unknown, so that a typo does not leave a command half done.
    func inStartOrder(_ names: [String]) async throws -> [String] {
        guard names.count > 1 else { return names }
        var dependencyCounts: [String: Int] = [:]
        for name in names {
            let app = try await withCluster { try await $0.definition(of: ApplicationName.app(of: name)) }.app
            guard let service = Selection(name)?.service else { continue }
            guard app.service(named: service) != nil else { throw Failure("\(name) not found", status: .notFound) }
            // Counting indirect dependencies too, a service has more than any service that it depends on.
            dependencyCounts[name] = app.dependencies(of: service).count
        }
        return names.sorted { dependencyCounts[$0, default: 0] < dependencyCounts[$1, default: 0] }
    }

    /// Returns the app's name for a command that always changes a whole app.
    ///
    /// - Throws: `Failure` if `name` is one of several services, because the command would change the others too.
    func wholeApp(named name: String?, with resolver: NameResolver) async throws -> String {
        let name = try await resolver.target(name, for: .app)
        guard let selection = Selection(name), selection.service != nil else { return name }
        let replicas = try await withCluster { try await $0.status(of: selection.app) }.replicas.map(\.id)
        guard !replicas.isEmpty, replicas.allSatisfy(selection.contains) else {
            throw Failure("this command changes the whole app, not only \(name); use the name \(selection.app)")
        }
        return selection.app
    }
}
