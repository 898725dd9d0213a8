package import StellarCore

/// Something that a change would do, and that the user may not intend.
public struct DeployRisk: Sendable, Hashable {
    /// The kinds of risk. All but ``downtime``, ``publicPort`` and ``closedPort`` must be accepted before a deploy.
    public enum Kind: String, Sendable, Codable, CaseIterable {
        /// A service has no running replica for a time.
        case downtime
        /// The port of a database, or another well-known private port, opens on the nodes' public addresses.
        case publicDatabase = "public_database"
        /// The app loses commits that it is running.
        case olderCommit = "older_commit"
        /// Values from an untracked file change, and the last deploy came from another checkout.
        case variables
        /// An environment's app is created, or an app without an environment in a project that has some.
        case newApp = "new_app"
        /// The app is no longer served at a host name, or at one of its paths.
        case removedHost = "removed_host"
        /// A service with data, or every service, is removed.
        case removedService = "removed_service"
        /// Read-only files are removed that only another checkout has.
        case removedFiles = "removed_files"
        /// An app gains control of its node.
        case newPrivileges = "new_privileges"
        /// An old Buildah or Podman may let a build reach all files on this machine. A plan does not find this risk.
        case unsafeBuild = "unsafe_build"
        /// A gigabyte or more is uploaded.
        case largeUpload = "large_upload"
        /// A port or host name becomes reachable on a node with a public address.
        case publicPort = "public_port"
        /// A published port closes on nodes where its service cannot run.
        case closedPort = "closed_port"
        /// The replicas of a service first get separate copies of its data, although its file does not ask for that.
        case splitData = "split_data"
        /// The app returns to earlier code, although a newer version has run its steps on the data. The earlier steps do not run.
        case migratedData = "migrated_data"
        /// A published port first bypasses its node's own firewall, or the password, login or `allow` list of its container port.
        case unguardedPort = "unguarded_port"

        /// Whether the risk exposes data or a machine. A general "yes" does not cover such a risk.
        public var isExposure: Bool { [.publicDatabase, .unguardedPort, .newPrivileges, .unsafeBuild].contains(self) }
    }

    /// What would happen.
    public var kind: Kind
    /// `APP`, `APP.SERVICE`, or the path of a mount.
    public var subject: String
    /// The details, for the user.
    public var message: String

    /// Creates a value, as for a test.
    public init(kind: Kind, subject: String, message: String) {
        self.kind = kind
        self.subject = subject
        self.message = message
    }

    init(privileges: [String], of app: String) {
        let message = "this deploy lets \(app) control its node, through \(privileges.joined(separator: ", "))"
        self.init(kind: .newPrivileges, subject: app, message: message)
    }
}

// Finds the signs that a deploy uses the wrong files.
extension DeployRisk {
    /// - Parameter volumes: The volumes that the app has, including those that its images declare.
    static func all(replacing old: App, with spec: AppSpec, volumes: [VolumeID]) -> [Self] {
        var new = spec.app
        new.services += old.services.filter { spec.inactiveServices.contains($0.name) }
        let lost = lostRoutes(of: old, in: new).joined(separator: ", ")
        let risk = Self(
            kind: .removedHost,
            subject: new.name,
            message: "\(new.name) would no longer be served at \(lost)"
        )
        return (lost.isEmpty ? [] : [risk]) + removals(from: old, in: new, volumes: volumes)
    }

    /// The servers that usually trust whoever can reach them, by their default ports.
    private static let privatePorts: [UInt16: String] = [
        1433: "SQL Server", 1521: "Oracle", 2181: "ZooKeeper", 2375: "Docker", 2376: "Docker", 2379: "etcd",
        3306: "MySQL",
        4222: "NATS", 5005: "a Java debugger", 5432: "PostgreSQL", 5672: "RabbitMQ", 5678: "a Python debugger",
        5984: "CouchDB",
        6379: "Redis", 6432: "PgBouncer", 7687: "Neo4j", 7700: "Meilisearch", 8025: "a mail catcher", 8086: "InfluxDB",
        8500: "Consul", 9042: "Cassandra", 9092: "Kafka", 9200: "Elasticsearch", 9229: "a Node.js debugger",
        9300: "Elasticsearch", 11211: "Memcached", 15672: "RabbitMQ", 26257: "CockroachDB", 27017: "MongoDB",
    ]

    /// The well-known private ports that `new` opens to everyone, and that `old` did not.
    static func publicDatabases(of new: App, since old: App?) -> [Self] {
        func open(in service: Service?) -> [(port: Int, containerPort: UInt16)] {
            (service?.ports ?? []).filter(\.place.mayBePublic).flatMap { port in
                privatePorts.keys.sorted().compactMap { known in
                    let offset = Int(known) - Int(port.containerPort)
                    return (0..<port.ports.count).contains(offset) ? (Int(port.ports.lowerBound) + offset, known) : nil
                }
            }
        }
        return new.services.flatMap { service in
            let before = open(in: old?.service(named: service.name))
            return open(in: service).filter { port in !before.contains { $0 == port } }.map { port, containerPort in
                let message =
                    "port \(port) of \(service.name) (usually \(privatePorts[containerPort] ?? "")) would be open to the internet. "
                    + "Other services do not need that: remove it, or write 127.0.0.1:\(port):\(containerPort)"
                return Self(kind: .publicDatabase, subject: "\(new.name).\(service.name)", message: message)
            }
        }
    }

    /// The hosts that the app loses, and the paths that it loses on its other hosts.
    ///
    /// A path may move to another service. A shorter path covers it only if that leads to the same service and port.
    private static func lostRoutes(of old: App, in new: App) -> [String] {
        func routes(of app: App) -> [(host: String, path: String, backend: String)] {
            app.services.flatMap { service in
                service.endpoints.filter { $0.protocol == .http }.compactMap { endpoint in
                    endpoint.host.map {
                        ($0.lowercased(), endpoint.http?.path ?? "", "\(service.name):\(endpoint.port)")
                    }
                }
            }
        }
        let remaining = Dictionary(grouping: routes(of: new), by: \.host)
        let lost = routes(of: old).compactMap { route -> String? in
            guard let others = remaining[route.host] else { return route.host }
            let match = others.filter { "\(route.path)/".hasPrefix("\($0.path)/") }.max {
                $0.path.count < $1.path.count
            }
            if match?.path == route.path || match?.backend == route.backend { return nil }
            return route.host + (route.path.nonEmpty ?? "/")
        }
        return Set(lost).sorted()
    }

    private static func removals(from old: App, in new: App, volumes: [VolumeID]) -> [Self] {
        let removed = old.services.filter { new.service(named: $0.name) == nil }
        guard removed.isEmpty || removed.count < old.services.count else {
            let names = removed.map(\.name).joined(separator: ", ")
            let advice = "If this is another project, give it its own name with -p or \"name\""
            return [
                Self(
                    kind: .removedService,
                    subject: old.name,
                    message: "this deploy would remove every service of \(old.name): \(names). \(advice)"
                )
            ]
        }
        return removed.compactMap { service in
            let own = volumes.filter { id in
                let isTakenOver = new.services(using: id).contains { old.service(named: $0.name) == nil }
                return !isTakenOver
                    && (id.replica?.service == service.name || old.services(using: id).contains(service))
            }
            let place =
                own.first { id in !service.volumes.contains { $0.name == id.name && $0.readOnly } }.map {
                    "volume \($0)"
                } ?? service.writableFolders.min()
            return place.map {
                Self(
                    kind: .removedService,
                    subject: "\(old.name).\(service.name)",
                    message:
                        "this deploy would remove \(old.name).\(service.name), which has data in \($0). The data would be kept"
                )
            }
        }
    }
}

extension PublishedPort.Place {
    /// An interface is the owner's own choice, such as a VPN.
    fileprivate var mayBePublic: Bool {
        switch self {
        case .everywhere: true
        case .interface: false
        case .subnet(let subnet):
            !["10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"].compactMap {
                IPv4Subnet($0)
            }
            .contains { $0.prefixLength <= subnet.prefixLength && $0.overlaps(subnet) }
        }
    }
}

extension App {
    /// Says what happens to the services and steps that rely on a global service with a volume on each node.
    package var warningsAboutGlobalData: [String] {
        services.filter { $0.isGlobal && $0.volumes.contains { !$0.readOnly } }.compactMap { global in
            let users = services.filter { $0.dependsOn[global.name] != nil }
            let steps = ([global] + users).filter { !$0.preStart.isEmpty || $0.job != nil }.map(\.name)
            let effects = [
                users.map(\.name).nonEmpty.map { "\($0.joined(separator: ", ")) will connect to any of them" },
                steps.nonEmpty.map { "a step or job of \($0.joined(separator: ", ")) will change only one" },
            ].compactMap(\.self)
            guard !effects.isEmpty else { return nil }
            return
                "\(global.name) is global, so each of its replicas has separate data: \(effects.joined(separator: ", and ")). "
                + (site == nil
                    ? "To run a whole app at each location, use sites: \(Remedy("deploy", "--sites"))"
                    : "Run one replica")
        }
    }
}
