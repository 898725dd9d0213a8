import Logging
import StellarCore
import StellarNet
import StellarPlanning
import StellarState

/// The proxy's current routes, and the files from which Caddy learns their replicas.
struct RouteTable {
    private(set) var routes = ProxyRoutes([])
    /// The app versions that ``routes`` was built from; nil while the routes or their files are out of date.
    var basis: [String: AppVersion]?
    var checked = CheckedSettings()
    /// The version of Caddy that validated ``checked``. Another one may accept other settings.
    var checkedVersion: CaddyVersion? { didSet { if checkedVersion != oldValue { checked.invalidate() } } }
    var files: ProxyFiles
    /// The error from the last attempt to write ``files``.
    private var unwritten: String?
    private let process: CaddyProcess
    private let logger: Logger

    init(process: CaddyProcess, logger: Logger) {
        self.process = process
        self.logger = logger
        files = ProxyFiles(process: process)
    }

    var problem: String? { unwritten.map { "the proxy's list of replicas is out of date: \($0)" } }

    /// - Returns: false if anything other than replicas changed, or if the write failed.
    mutating func updateReplicas(from directory: ServiceDirectory, apps: AppCache) -> Bool {
        guard basis == apps.versions else { return false }
        let services = directory.takeChanges(for: .routes)
        routes.drained = directory.drained
        let changed = routes.update(services) { directory.serving($0) }
        let versions = routes.versionFiles
        do {
            try files.write(versions: versions)
            try files.replace(changed)
            try files.removeVersions(notIn: versions)
            return true
        } catch {
            return false
        }
    }

    /// Writes the files that list the replicas. Files that Caddy's current configuration needs stay until it has loaded the next one.
    ///
    /// - Returns: false if that failed. The next pass tries again.
    mutating func write(_ new: ProxyRoutes, caddy: CaddyState) -> Bool {
        do {
            let isLoaded = caddy.loaded.map { $0 == checked.apps } ?? (process.running == nil)
            var replicas = new.files
            if caddy.refused != nil, let loaded = caddy.loaded {
                // Without replicas these hosts answer 503, rather than serve pages without their password.
                let unprotected = checked.apps.unprotectedHosts(in: loaded)
                for host in unprotected { replicas[host] = [] }
                let hosts = (loaded.hosts + checked.apps.hosts).filter { unprotected.contains($0.name) }
                for route in hosts.flatMap(\.routes) { replicas[ProxyTable.file(ofRoute: route.place.key)] = [] }
            }
            let versions = new.versionFiles
            try files.write(versions: versions)
            try files.write(replicas, secure: new.secure, keepsOthers: !isLoaded)
            // This adds the routes that had no file yet, as after a restart.
            try files.write(versions: versions)
            // An old version must get no request once its password is gone from the route.
            try files.removeVersions(notIn: versions, keepsRecent: new.hasSameSettings(as: routes))
            routes = new
            unwritten = nil
            return true
        } catch {
            let reason = StellarError(of: error).message
            if unwritten != reason {
                logger.error("cannot write the proxy's list of replicas", metadata: ["reason": "\(reason)"])
            }
            unwritten = reason
            return false
        }
    }

}
