import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// What this node knows at one moment about an app and its neighbors. A command is checked and planned against this value.
struct AppSnapshot: Sendable {
    let name: String
    /// The states of all apps.
    let cache: AppCache
    let catalog: VolumeCatalog
    let volumes: AppVolumes
    /// See ``AppVolumes/formerServices(isDeleted:in:)``.
    let formerServices: [Service]
    let awaitedSite: AwaitedSite?
    let backupSettings: BackupSettings?
    /// If the app was removed and has left its volumes: the digests of its images.
    let removedImages: Set<String>?
    /// The app's number in its history; 0 if it does not exist. It is read only for a request that expects a version.
    let versionNumber: Int?
    /// The spec of the app's pending command. It is read only for a requester without the admin role.
    let pendingSpec: App?
    let policy: PrivilegePolicy
    let proxyPorts: [UInt16]
    /// In seconds since 1970.
    let now: Int64
    /// See ``AppRecords/nextStamp(at:)``.
    let nextStamp: StoreStamp
    /// Few commands need the replicas' statuses, so they are decoded on demand.
    private let statuses: [ContainerID: StoreEntry]

    init(for request: ChangeRequest, _ context: OrchestratorContext) {
        let (name, store): (String, any StoreBackend) = (request.command.app, context.store)
        let cache: AppCache = context.cache.current
        let desired: DesiredApp? = cache.apps[name]
        self.name = name
        self.cache = cache
        catalog = context.cache.volumeCatalog(of: name)
        volumes = AppVolumes(of: name, in: store)
        formerServices = volumes.formerServices(isDeleted: desired == nil, in: store)
        awaitedSite = store.awaitedSite(of: name)
        backupSettings = store.backupSettings
        removedImages = store.get(name, from: Tables.imageUpdates)?.removed.map { Set($0.values) }
        if request.expectedVersion != nil, let desired {
            versionNumber = AppHistory(of: name, in: store).current(in: desired)?.number
        } else {
            versionNumber = desired == nil ? 0 : nil
        }
        pendingSpec =
            request.requester.isAdmin
            ? nil : store.pendingCommands(on: store.machines, cache)[name]?.command.spec(given: desired)
        policy = context.policy
        proxyPorts = context.environment.proxyPorts
        now = context.clock.unixSeconds
        nextStamp = context.nextStamp(of: name)
        var statuses: [ContainerID: StoreEntry] = [:]
        for (id, node) in desired?.assignment.entries ?? [] {
            statuses[id] = store.entry(NestedKey(node, id), in: Tables.replicas)
        }
        self.statuses = statuses
    }

    /// nil if the app does not exist.
    var desired: DesiredApp? { cache.apps[name] }
    var version: AppVersion? { cache.versions[name] }

    func status(of id: ContainerID) -> ReplicaStatus? { statuses[id].flatMap(Tables.replicas.row)?.value }

    /// Throws if the app's records cannot be decoded, because a write would discard their contents.
    func checkIsDecodable() throws { _ = try cache.basis(name) }
}
