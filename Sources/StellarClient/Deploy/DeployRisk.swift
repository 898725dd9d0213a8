import StellarCore

/// Something that a change would do, and that the user may not intend.
public struct DeployRisk: Sendable, Hashable, Codable {
    /// The kinds of risk. All but ``downtime``, ``publicPort`` and ``closedPort`` must be accepted before a deploy.
    public enum Kind: String, Sendable, Codable, CaseIterable {
        /// A service has no running replica for a time.
        case downtime
        /// The app was deployed from other files or profiles, so these may be the development settings.
        case otherFiles = "other_files"
        /// The app is no longer served at a host name, or at one of its paths.
        case removedHost = "removed_host"
        /// A service with data, or every service, is removed.
        case removedService = "removed_service"
        /// Read-only files are removed that only another checkout has.
        case removedFiles = "removed_files"
        /// An app gains control of its node. For a new app, a deploy without ``DeployOptions/prompts`` only warns.
        case newPrivileges = "new_privileges"
        /// A gigabyte or more is uploaded.
        case largeUpload = "large_upload"
        /// A port or host name becomes reachable on a node with a public address.
        case publicPort = "public_port"
        /// A published port closes on nodes where its service cannot run.
        case closedPort = "closed_port"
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
    /// The app label that records the files and profiles of a version, as options of `sctl deploy`.
    static let optionsLabel = "stellar.deploy-options"

    /// - Parameter volumes: The volumes that the app has, including those that its images declare.
    static func all(replacing old: App, with spec: AppSpec, volumes: [VolumeID]) -> [Self] {
        var new = spec.app
        new.services += old.services.filter { spec.inactiveServices.contains($0.name) }
        var risks: [Self] = []
        if let before = old.labels[optionsLabel], let now = new.labels[optionsLabel] {
            // The profiles follow the files. Leaving one out is harmless, because its services stay.
            let oldParts = before.split(separator: " --profile ")
            let newParts = now.split(separator: " --profile ")
            let addsServices = new.services.contains { old.service(named: $0.name) == nil }
            if oldParts.first != newParts.first || addsServices && !Set(newParts).isSubset(of: oldParts) {
                risks.append(
                    Self(
                        kind: .otherFiles,
                        subject: new.name,
                        message: "\(new.name) was deployed with '\(before)', but this deploy uses '\(now)'"
                    )
                )
            }
        }
        let lost = lostRoutes(of: old, in: new)
        if !lost.isEmpty {
            risks.append(
                Self(
                    kind: .removedHost,
                    subject: new.name,
                    message: "\(new.name) would no longer be served at \(lost.joined(separator: ", "))"
                )
            )
        }
        return risks + removals(from: old, in: new, volumes: volumes)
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
