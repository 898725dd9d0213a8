import NIOCore
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarTransfer
import SwiftProtobuf

/// Moves a project's data from Docker into new volumes, for `sctl deploy --from-docker`. Docker's data is only read.
final class DockerMove {
    /// How long to wait for a change to take effect on another node.
    private static let settleLimit = Duration.seconds(60)

    private let verb: Deploy
    private let host: DockerHost
    private let app: App
    private let project: String
    private let nodes: [ContainerID: String]
    private var data: [DockerData] = []
    /// The project's containers, oldest first. Compose creates a service after those that it depends on.
    private var containers: [DockerContainer]
    private var images: DockerImages
    /// The node that runs on the Docker host, if any.
    private let hostNode: String?
    /// The ports that the app makes Stellar's proxy open on the Docker host.
    private var proxyPorts: [UInt16] = []
    private var tokens: [VolumeID: String] = [:]
    /// The app's volumes from before the move.
    private let existing: Set<VolumeID>
    private let additions: DockerMoveAdditions

    private var console: Console { verb.console }
    private var running: [String] { containers.filter(\.isRunning).map(\.name) }
    /// The volumes that are copied from the project's own files on this machine, and so need no comparison with them.
    private(set) var localVolumes: Set<VolumeID> = []
    var volumeIDs: Set<VolumeID> { Set(data.map(\.volume)) }

    /// Moves the images and the data, and calls `deploy` once Docker has stopped.
    static func perform(
        _ pending: DockerDeployment,
        from host: DockerHost,
        by verb: Deploy,
        progress: UploadProgress,
        deploy: (Deployment, _ onFailure: @escaping @Sendable (DeployError) -> Void) async throws -> Void
    ) async throws {
        var pending: DockerDeployment = pending
        let move: DockerMove = try await DockerMove(&pending, from: host, by: verb)
        try await pending.prepare(importing: move.volumeIDs)
        guard !verb.dry.dryRun else { return try await deploy(pending.deployment) { _ in } }
        pending.deployment = try await progress.upload(pending.deployment) { try await $0.uploadImages(progress: $1) }
        try await move.images.fetch(from: host, by: verb)
        pending.adopt(images: move.images.names, node: move.hostNode)
        try await move.run {
            let deployment: Deployment = try await pending.finish(adopting: move.localVolumes)
            try await deploy(deployment) { [additions = move.additions] in additions.record($0) }
        }
    }

    /// Compares the deployment with what Docker runs, and prints what will move. Changes neither Docker nor the cluster.
    private init(_ pending: inout DockerDeployment, from host: DockerHost, by verb: Deploy) async throws {
        let deployment: Deployment = pending.deployment
        guard let compose = deployment.project, let name = compose.document.composeName else {
            throw Failure("--from-docker needs a compose file, not an app file")
        }
        let app = compose.app
        (self.verb, self.app, project) = (verb, app, name)
        additions = DockerMoveAdditions(to: app)
        existing = try await verb.withCluster { client in
            guard try await client.existingApp(app.name) == nil else {
                throw Failure(
                    "\(app.name) is already deployed, and its data in the cluster may be newer than Docker's",
                    status: .conflict,
                    notes: [
                        "If a move was interrupted, see whether it has completed: \(Remedy("why", app.name))",
                        "If so, run docker compose down on the Docker host, and deploy without --from-docker from now on.",
                        "To start over with Docker's data: \(Remedy("rm", app.name))",
                    ]
                )
            }
            return Set(try await client.volumeIDs(of: app.name))
        }
        self.host = host
        hostNode = try host.node(among: await verb.withClient { try await $0.cluster.nodes() })
        let volumes = try host.volumes()
        let all = try host.containers(given: volumes)
        let own = all.filter { $0[compose: "project"] == name && $0[compose: "oneoff"] != "True" }
        containers = own
        let inactive = Set(deployment.spec.inactiveServices)
        let comparison = DockerComparison(
            app: app,
            files: compose.files,
            secrets: compose.secrets,
            containers: own.filter { !inactive.contains($0.serviceName) },
            others: all.filter { other in other.isRunning && !own.contains { $0.name == other.name } },
            images: try host.images(of: own)
        )
        let rebuilt = app.services.filter {
            verb.build && deployment.builds.map(\.image).contains(where: $0.pushedNames(in: app.name).contains)
        }
        images = try DockerImages(of: comparison, except: deployment.pulls + rebuilt.map(\.name))
        pending.adopt(images: images.names, node: hostNode)
        nodes = try await pending.deployment.plannedNodes()
        try findData(of: compose, among: volumes, containers: all)
        try await checkPorts(against: comparison.others)
        for service in inactive.intersection(own.filter(\.isRunning).map(\.serviceName)).sorted() {
            console.warn("the profile of \(service) is not enabled, so it will be stopped but not deployed")
        }
        if let taken = existing.intersection(volumeIDs).sorted().nonEmpty {
            let advice = taken.map { "  \(Remedy("volumes", "delete", $0))" }
            throw Failure(
                "the cluster already has data of \(app.name), which may be newer than Docker's",
                status: .conflict,
                notes: ["To keep it, deploy without --from-docker. To replace it with Docker's, first run:"] + advice
            )
        }
        for item in data { console.note("\(item.path) on \(host.name) becomes volume \(item.volume)".singleLine) }
        for note in images.notes { console.note(note) }
        for proxy in comparison.replacedProxies {
            console.note(
                "Stellar's proxy replaces \(proxy.serviceName), whose configuration and certificates are not copied"
                    .singleLine
            )
        }
        try confirm(comparison.differences(reading: host.checksums) + pathsLeftBehind)
        guard running.isEmpty || verb.answers.yes || verb.dry.dryRun || console.isInteractive else {
            throw Failure("this stops \(project) on Docker; to confirm, add --yes", status: .conflict)
        }
    }

    private var pathsLeftBehind: [String] {
        let lines = nodes.filter { $0.value != hostNode }.flatMap { replica, node in
            (app.service(named: replica.service)?.writableFolders ?? []).map {
                "\(replica.service): \($0) is outside the project, so you must copy it to \(node) yourself"
            }
        }
        return Set(lines).sorted()
    }

    /// Every script needs `--yes` for the move itself, so that flag does not answer this question.
    private func confirm(_ differences: [String]) throws {
        for difference in differences { console.warn(difference.singleLine) }
        guard !differences.isEmpty, !verb.input.allow.contains(.differences) else { return }
        var advice = ["To move it with these differences, add --allow differences."]
        if let files = containers.last?[compose: "project.config_files"].nonEmpty {
            advice.insert(
                "Docker started it from \(files) on \(host.name). Compare your files and .env with those there."
                    .singleLine,
                at: 0
            )
        }
        let problem = "\(project) would not run as it does on Docker"
        if verb.dry.dryRun {
            for line in ["\(problem)."] + advice { console.note(line) }
        } else if !console.isInteractive || !console.confirm("\(problem). Move it anyway?") {
            throw Failure("\(problem), so nothing was changed", status: .conflict, notes: advice)
        }
    }

    /// Throws if the app needs a port of the Docker host that stopping the project does not free. The cluster checks its other nodes.
    private func checkPorts(against others: [DockerContainer]) async throws {
        guard let hostNode else { return }
        if !app.domains.isEmpty {
            let ports = try await verb.withCluster { try await $0.proxyPorts() }
            proxyPorts = [ports.http, ports.https].map { UInt16(clamping: $0) }
        }
        let usesHostNetwork = containers.contains { $0.isRunning && $0.host.networkMode == "host" }
        for port in proxyPorts.map({ PublishedPort($0...$0, to: $0) }) + app.services.flatMap(\.ports)
        where !containers.contains(where: { $0.isRunning && $0.ports.contains(where: port.overlaps) }) {
            let number = port.ports.lowerBound
            var holder = others.first { $0.ports.contains(where: port.overlaps) }.map { "the container \($0.name)" }
            if holder == nil, !usesHostNetwork, port.transport == .tcp, port.place == .everywhere {
                holder = try host.listeners(on: number).first { !$0.hasPrefix("caddy") && !$0.hasPrefix("stellar") }
            }
            guard let holder else { continue }
            let address = "\(host.bridgeAddress):8081"
            let behindProxy = [
                "If that proxy serves other sites too, keep it until they have all moved:",
                "  1. In place of x-ports or Traefik labels, publish a port on Docker's bridge: ports: [\"\(address):80\"]",
                "  2. Apply that with docker compose up -d, and point the proxy at \(address).",
                "  3. Run this command again.",
                "After the last site, stop that proxy, and deploy each site with x-ports.",
            ]
            throw Failure(
                "\(app.name) needs port \(port.nodePorts) on \(hostNode), which \(holder) uses; nothing was changed"
                    .singleLine,
                status: .conflict,
                notes: proxyPorts.contains(number) ? behindProxy : ["Publish another port, or free this one."]
            )
        }
    }

    private func findData(
        of compose: ComposeProject,
        among volumes: [DockerHost.Volume],
        containers all: [DockerContainer]
    ) throws {
        let paths = try findPaths(of: compose, among: volumes)
        for (id, path) in paths.sorted(by: { $0.key < $1.key }) {
            let others = all.filter { other in other.isRunning && !containers.contains { $0.name == other.name } }
            if let other = others.first(where: {
                $0.mounts?.contains { $0.isWritable && $0.source.isPath(atOrBelow: path) } == true
            }) {
                throw Failure(
                    "the container \(other.name) also writes to \(path), and would not see the copy; stop it first"
                        .singleLine,
                    status: .conflict
                )
            }
            if let volume = volumes.first(where: { $0.path == path && $0.isMountedOnDemand }) {
                throw Failure(
                    "volume \(volume.name) is not on Docker's own disk; mount its storage on the node, and use a bind mount"
                        .singleLine
                )
            }
            let seeded = app.seededVolumes[id]
            let inner = seeded.map { compose.volumes(inside: $0).keys.sorted() } ?? []
            if host.isLocal, let seeded, try path.realPath == compose.localPath(of: seeded) { localVolumes.insert(id) }
            let writable = all.flatMap { $0.mounts ?? [] }.filter(\.isWritable).map(\.source) + paths.values
            let outer = writable.filter(path.isPath(below:)).min { $0.count < $1.count }
            data.append(
                DockerData(
                    volume: id,
                    path: path,
                    trustedPrefix: outer ?? path,
                    isFile: seeded?.isFile == true,
                    excluded: inner
                )
            )
        }
    }

    /// The path on the Docker host for each volume.
    private func findPaths(of compose: ComposeProject, among volumes: [DockerHost.Volume]) throws -> [VolumeID: String]
    {
        var paths = try DockerData.find(in: containers, for: app, replicas: Set(nodes.keys))
        let inactive = containers.filter { compose.spec.inactiveServices.contains($0.serviceName) }
        // After `docker compose down`, only the named volumes and the directories are left.
        for volume in volumes where volume.labels?["com.docker.compose.project"] == project {
            let id = VolumeID(
                app: app.name,
                name: Name.suggestion(for: volume.labels?["com.docker.compose.volume"] ?? "")
            )
            guard paths[id] == nil, volume.device == nil, !paths.values.contains(volume.path) else { continue }
            // The service of an inactive profile finds its data when it is deployed later.
            if !app.services(using: id).isEmpty
                || inactive.contains(where: { $0.mounts?.contains { $0.name == volume.name } == true })
            {
                paths[id] = volume.path
            } else {
                console.warn("this deploy does not use Docker's volume \(volume.name), so it is not copied")
            }
        }
        let shared = app.services.flatMap(\.volumes).filter { $0.scope != .replica }
        guard !containers.isEmpty || !paths.isEmpty || host.isLocal && shared.allSatisfy({ !$0.source.isEmpty }) else {
            let advice = "choose a name from \"docker compose ls -a\" with -p NAME"
            throw Failure("Docker on \(host.name) has no project \(project); \(advice)", status: .notFound)
        }
        for volume in shared where paths[VolumeID(app: app.name, name: volume.name)] == nil {
            let id = VolumeID(app: app.name, name: volume.name)
            if host.isLocal, !volume.source.isEmpty {
                paths[id] = try compose.localPath(of: volume).realPath.map { _ in
                    LexicalPath.absolute(volume.source, in: compose.directory)
                }
            } else if !existing.contains(id) {
                let advice =
                    "run \"docker compose create\" there first, or to start empty: \(Remedy("volumes", "create", id))"
                throw Failure(
                    "no container of \(project) mounts \(volume.source.nonEmpty ?? "volume \(volume.name)") on \(host.name); \(advice)",
                    status: .notFound
                )
            }
        }
        return paths
    }

    /// Copies the data, stops the Docker project, and calls `deploy`. If anything fails, Docker runs the project again.
    func run(_ deploy: () async throws -> Void) async throws {
        var isStopped = false
        do {
            let time = try await copyWhileRunning()
            guard
                running.isEmpty || verb.answers.yes
                    || console.confirm("Stop \(project) on Docker, copy the last changes and deploy?")
            else {
                throw Failure("nothing was deployed, and Docker still runs \(project)", status: .conflict)
            }
            let current = try host.containers(given: host.volumes())
            guard
                containers.allSatisfy({ old in
                    current.contains { $0.name == old.name && $0.created == old.created }
                })
            else {
                throw Failure("\(project) has changed on Docker during the copy; try again", status: .conflict)
            }
            let isDeployed: Bool = try await verb.withCluster { try await $0.existingApp(app.name) != nil }
            guard !isDeployed else {
                throw Failure(
                    "\(app.name) was deployed to the cluster during the copy, and Docker still runs \(project)",
                    status: .conflict,
                    notes: ["To see that deploy: \(Remedy("history", app.name))"]
                )
            }
            Interruption.postpone()
            isStopped = true
            if !running.isEmpty {
                console.note(
                    "Stopping \(project) on Docker. To go back, run \(Remedy("rm", app.name)), and then on \(host.name): docker start \(running.joined(separator: " "))"
                        .singleLine
                )
            }
            for container in containers.reversed() { try host.docker("stop", [container.name]) }
            try await copy("Sending the last changes to", [(.replace, time), (.finish, nil)])
            for item in data {
                try await call("commit", item.volume)
                additions.record(imported: item.volume)
            }
            // The connected node learns of another node's new volumes through gossip.
            try await wait(for: "the new volumes") {
                try await volumeIDs.isSubset(of: verb.withCluster { try await $0.volumeIDs(of: app.name) })
            }
            try Interruption.check()
            additions.beginDeploy(after: try await verb.withCluster { try await $0.volumeIDs(of: app.name) })
            try await deploy()
        } catch {
            var failure = error as? Failure ?? Failure(error, endpoint: try? verb.globals.endpoint())
            if isStopped { failure.notes += await undo() }
            for volume in tokens.keys { try? await call("discard", volume) }
            throw failure
        }
        // With `restart: always`, the old containers would return after a reboot.
        do { try host.docker("update --restart=no", containers.map(\.name)) } catch {
            console.warn("the old containers may start again after a reboot; remove them with: docker compose down")
        }
        console.note("\(project) has moved. Its containers on Docker are stopped, and its data there is unchanged.")
    }

    /// - Returns: the time on the Docker host before the copy began.
    private func copyWhileRunning() async throws -> Int {
        for item in data { try await call("begin", item.volume) }
        let time = try host.markTime(flushing: data.map(\.path))
        try await copy("Copying", [(.copyRest, nil)])
        for item in data { try await call(TransferStep.flush.rawValue, item.volume) }
        return time
    }

    /// Removes the move's additions, and starts the old containers. Returns what the user needs to know.
    private func undo() async -> [String] {
        Interruption.postpone()
        let notes: [String] = await additions.remove(by: verb)
        guard !running.isEmpty else { return notes }
        // Docker finishes an interrupted stop by itself, and ignores a start until then.
        try? host.docker("stop", running)
        for port in proxyPorts where containers.flatMap(\.ports).contains(where: { $0.ports.contains(port) }) {
            try? await wait(for: "Stellar's proxy to stop") { try host.listeners(on: port).isEmpty }
        }
        guard (try? host.docker("start", running)) != nil else {
            return notes + [
                "\(project) is DOWN. Run this on \(host.name): docker start \(running.joined(separator: " "))"
                    .singleLine
            ]
        }
        return notes + ["Docker runs \(project) again, with its data unchanged."]
    }

    private func wait(for subject: String, until isDone: () async throws -> Bool) async throws {
        let deadline = ContinuousClock.now + Self.settleLimit
        while try await !isDone() {
            guard ContinuousClock.now < deadline else {
                throw Failure("timed out waiting for \(subject); see: \(Remedy("cluster", "health"))")
            }
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    // MARK: Calls to the node

    private func start(_ step: String, _ volume: VolumeID) -> VolumeIngestRequest {
        var request = VolumeIngestRequest()
        (request.start.name, request.start.node) = ("\(volume)", app.node(for: volume, among: nodes) ?? "")
        (request.start.step, request.start.token) = (step, tokens[volume] ?? "")
        return request
    }

    private func call(_ step: String, _ volume: VolumeID) async throws {
        try await verb.withClient(limit: nil) { client in
            try await client.volumes.ingest { call in
                try? await call.send(start(step, volume))
                call.finishSending()
                for try await response in call.responses where step == "begin" { tokens[volume] = response.token }
            }
        }
    }

    private func copy(_ title: String, _ steps: [(step: TransferStep, since: Int?)]) async throws {
        let counter = ByteCounter(console: console, mode: verb.progress.progress)
        defer { counter.finish() }
        for item in data {
            var total: UInt64 = 0
            for (step, time) in steps {
                try await host.send(item, step, since: time) { rsync in
                    total += try await relay(rsync, start(step.rawValue, item.volume)) { [total] in
                        counter.show("\(title) \(item.volume)", total + $0)
                    }
                }
            }
        }
    }

    /// Connects the Docker host's rsync to the node's. Returns the number of bytes that it has sent.
    private func relay(
        _ rsync: ForwardedConnection,
        _ start: VolumeIngestRequest,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws -> UInt64 {
        try await verb.withClient(limit: nil) { client in
            try await client.volumes.ingest { call in
                try? await call.send(start)
                async let sent = {
                    defer { call.finishSending() }
                    var sent: UInt64 = 0
                    while let bytes = try? await rsync.reader.next(from: rsync.channel) {
                        // If a send fails, the call has ended, and its responses have the reason.
                        try? await call.send(.with { $0.data = bytes.withUnsafeReadableBytes { Data($0) } })
                        sent += UInt64(bytes.readableBytes)
                        progress(sent)
                    }
                    return sent
                }()
                for try await response in call.responses {
                    try? await rsync.channel.writeAndFlush(ByteBuffer(bytes: response.data))
                }
                try? await rsync.channel.close(mode: .output)
                return await sent
            }
        }
    }
}
