import StellarCore

/// The project that a ``SitesOperator`` deploys: a database, a server with its own volume and a secret, and a migration.
///
/// Every site publishes the same port. The code's version and schema are environment variables.
enum SimulatedTill: CaseIterable {
    /// The migration is a `pre_start` step of the server.
    case step
    /// The migration is a job that the server waits for.
    case job

    static let sites: [String] = ["berlin", "paris", "rome"]
    static let secret: String = "key"

    static func app(at site: String) -> String { "till-\(site)" }

    /// The app that `sctl deploy --sites` would send for a site.
    func app(_ code: SiteModel.Code, at site: String) -> App {
        var database: Service = Service(name: "db", image: "docker.io/library/db:\(code.databaseImage)", network: false)
        database.volumes = [Volume(name: SiteModel.database, destination: "/data")]
        var web: Service = Service(name: "web", image: "docker.io/library/till:\(code.webImage)")
        web.volumes = [Volume(name: "uploads", destination: "/uploads")]
        web.secrets = [SecretFile(name: Self.secret)]
        web.ports = [PublishedPort(7100...7100, to: 80)]
        web.process.env = ["SCHEMA=\(code.schema)", "VERSION=\(code.version)"]
        web.process.args = ["serve"] + (code.defect == .server ? ["exit", "1", "after", "1"] : [])
        web.dependsOn = ["db": .started]

        let migration: [String] = [
            "migrate", "to-\(code.schema)", "exit", code.defect == .migration ? "1" : "0", "after", "1",
        ]
        var jobs: [Service] = []
        switch self {
        case .step: web.preStart = [PreStartStep(command: migration)]
        case .job:
            var job: Service = Service(name: "migrate", image: web.image, network: false)
            job.job = JobPolicy()
            job.process.env = ["SCHEMA=\(code.schema)"]
            job.process.args = migration
            job.dependsOn = ["db": .started]
            web.dependsOn["migrate"] = .completed
            jobs = [job]
        }
        let services: [Service] = ([database, web] + jobs).map { service in
            var service: Service = service
            service.placementPreference = PlacementPreference(labels: [Site.nodeLabel: site])
            guard service.job == nil else { return service }
            service.update.progressDeadline = .seconds(60)
            service.update.minHealthyTime = service.name == "web" ? .seconds(3) : .zero
            return service
        }
        return App(name: Self.app(at: site), labels: [Site.appLabel: site], services: services)
    }

    /// The value of `SCHEMA` or `VERSION` in a container; 0 if it has none.
    static func number(_ variable: String, of service: Service) -> Int {
        let prefix: String = "\(variable)="
        return service.process.env.first { $0.hasPrefix(prefix) }.flatMap { Int($0.dropFirst(prefix.count)) } ?? 0
    }
}
