import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// The app of an ``OperatorYear``, and what the simulated hosts show of it.
struct SimulatedShop {
    static let name = "shop"
    static let secret = "key"

    let cluster: ClusterSimulation
    /// How the service `db` is backed up.
    let policy: BackupPolicy
    let hasStandby: Bool
    let hasDependency: Bool

    /// Whether a dump takes the place of the volume `data`.
    var usesDump: Bool { policy.commands?.replaces != nil }
    var desired: DesiredApp? { cluster.lastDaemons[0]?.reconciler.cache.current.apps[Self.name] }

    func app(version: Int) -> App {
        let services = OperatorModel.services.sorted { $0.key < $1.key }.map { name, volumes in
            var service = Service(name: name, image: "docker.io/library/shop:\(version)", network: false)
            service.volumes = volumes.map { Volume(name: $0, destination: "/\($0)") }
            service.secrets = [SecretFile(name: Self.secret)]
            service.update.progressDeadline = .seconds(60)
            if name != "web" { service.update.minHealthyTime = .zero }
            if name == "web", hasDependency { service.dependsOn = ["db": .started] }
            if name == "db" { service.backup = policy }
            if name == "db", hasStandby { service.standby = StandbyPolicy(copies: 1, every: .seconds(60)) }
            return service
        }
        return App(name: Self.name, services: services)
    }

    static func version(of service: Service) -> String {
        String(service.image.prefix { $0 != "@" }.drop { $0 != ":" }.dropFirst())
    }

    /// The names of the volumes that have a role on a host's disk.
    func volumes(on node: Int, as role: VolumeStatus.Role = .primary) -> [String] {
        cluster.hosts[node].disk.volumes.filter { $0.value.status.role == role }.map(\.key.name).sorted()
    }

    func home(of volume: String) -> Int { cluster.up.first { volumes(on: $0).contains(volume) } ?? 0 }

    var running: Set<String> { Set(cluster.hosts.flatMap(\.running).compactMap { ContainerID($0)?.service }) }

    /// The counterpart of the model's facts.
    var facts: [String] {
        cluster.hosts.indices.flatMap { node -> [String] in
            let disk = cluster.hosts[node].disk
            let services = cluster.hosts[node].containers.values.filter(\.isRunning).map { container in
                let version = container.service.secretVersions[Self.secret] ?? ""
                let value = cluster.lastDaemons[node]?.store.secret(Self.secret, version: version, of: Self.name)
                return OperatorModel.State.fact(
                    about: container.service.name,
                    code: Self.version(of: container.service),
                    secret: value.map { String(decoding: $0.bytes, as: UTF8.self) } ?? "missing",
                    mounts: container.mounts.sorted { $0.key < $1.key }.compactMap { disk.contents[$0.value]?.rows }
                )
            }
            let primaries = disk.volumes.filter { $0.value.status.role == .primary }.keys
            return services
                + primaries.map { OperatorModel.State.fact(about: $0.name, rows: disk.contents(of: $0)?.rows ?? []) }
        }.sorted()
    }

    /// Whether any disk has this data, in its trash or elsewhere.
    func keeps(_ rows: [Int], of volume: String) -> Bool {
        cluster.hosts.map { $0.disk }.contains { disk in
            let trashed = disk.trash.values.filter { $0.item.status.volume.name == volume }.map(\.inode)
            let inodes = trashed + disk.volumes.filter { $0.key.name == volume }.map(\.value.inode)
            return inodes.contains { disk.contents[$0]?.rows == rows }
        }
    }

    /// Makes each running container append a row to its volumes.
    func write(_ row: Int) {
        for host in cluster.hosts {
            let now = host.simulation.map { cluster.clock(of: $0.life).unixMilliseconds }
            for (volume, inode) in host.containers.values.filter(\.isRunning).flatMap(\.mounts) {
                host.disk.contents[inode]?.rows.append(row)
                host.disk.lastWrites[volume] = now
            }
        }
    }

    /// Whether the nodes agree, and no command, rollout or freeze is in progress.
    var isSettled: Bool {
        let daemons = cluster.lives.compactMap { $0?.daemon }
        guard daemons.count == cluster.count, cluster.hosts.allSatisfy({ $0.frozen.isEmpty }), cluster.isQuiet,
            cluster.isConnected
        else { return false }
        let entries = cluster.entries(daemons[0])
        return daemons[0].store.pendingCommands(on: daemons.map(\.store.node), daemons[0].reconciler.cache.current)
            .isEmpty
            && daemons.dropFirst().allSatisfy { cluster.entries($0) == entries }
    }

    func agrees(with model: OperatorModel) -> Bool {
        guard let held = model.held else {
            guard desired?.restore == nil, (desired == nil) == (model.state.code == nil) else { return false }
            // A rollout that has failed starts no further services.
            return desired?.release.stop == nil
                ? facts == model.state.facts : Set(facts).isSubset(of: model.state.facts)
        }
        // A database runs while its dump loads.
        return desired?.restore != nil && running.subtracting(usesDump ? ["db"] : []).isDisjoint(with: held)
    }
}
