import StellarCore
import StellarPlatform

/// Describes how an app differs from the project that Docker runs. It never shows values that may be secret.
struct DockerComparison {
    /// The SHA-256 of each file, by the parts of its path inside a mount.
    typealias Checksums = [[String]: String]

    var app: App
    /// The content of the app's `files`, as encoded trees.
    var files: [Data] = []
    var secrets: [String: Data] = [:]
    /// The project's containers, except those of inactive profiles.
    var containers: [DockerContainer]
    /// The running containers that stay on Docker.
    var others: [DockerContainer] = []
    var images: [String: DockerImage]

    /// The project's own proxies, whose ports the app's endpoints take over.
    var replacedProxies: [DockerContainer] {
        containers.filter { app.service(named: $0.serviceName) == nil && $0.ports.contains(where: isTakenOver) }
    }

    private func isTakenOver(_ port: PublishedPort) -> Bool {
        !app.domains.isEmpty && [80, 443].contains(port.ports.lowerBound)
    }

    /// - Parameter read: Returns the files that a container has at a path.
    func differences(reading read: (String, DockerContainer) throws -> Checksums) rethrows -> [String] {
        guard !containers.isEmpty else {
            return ["the project has no containers, so its images, settings and anonymous volumes are unknown"]
        }
        let known = app.services.map(\.name) + replacedProxies.map(\.serviceName)
        var found = Set(containers.filter(\.isRunning).map(\.serviceName)).subtracting(known).sorted().map {
            "\($0): your files lack this service, so it would be stopped and not moved"
        }
        for service in app.services {
            let own = containers.filter { $0.serviceName == service.name }
            var lines: [String] = []
            if own.count != service.replicas, service.job == nil, !service.isGlobal {
                lines.append("the number of replicas is \(own.count) on Docker, and \(service.replicas) here")
            }
            if let container = own.representative {
                lines += process(of: service, in: container) + hostAccess(of: service, in: container)
                lines += try mounts(of: service, in: container, reading: read)
            }
            found += lines.map { "\(service.name): \($0)" }
        }
        return found + sharedNetworks
    }

    private func process(of service: Service, in container: DockerContainer) -> [String] {
        let process = service.process
        let actual = container.configuration
        let image = images[container.imageID]?.configuration
        var lines: [String] = []
        if !container.hasImage(of: service) {
            lines.append("the image is \(actual.image ?? "unknown") on Docker, and \(service.image) here")
        }
        let own = process.env.map { entry in
            let bytes = Secret.expand(entry) { Secret.withoutLineEnding(Array(secrets[$0] ?? Data())) }
            return String(decoding: bytes, as: UTF8.self)
        }
        if let names = Service.Process.variables(
            differingBetween: actual.environment ?? [],
            and: (image?.environment ?? []) + own
        ).nonEmpty {
            lines.append("these variables differ: \(names.joined(separator: ", "))")
        }
        let entrypoint = process.entrypoint.nonEmpty ?? (process.skipsEntrypoint ? nil : image?.entrypoint) ?? []
        let command = process.command.nonEmpty ?? (process.entrypoint.isEmpty ? image?.command : nil) ?? []
        let arguments = (actual.entrypoint ?? []) + (actual.command ?? [])
        if !arguments.drop(while: \.isEmpty).elementsEqual(process.args.nonEmpty ?? entrypoint + command) {
            lines.append("the command or entrypoint differs")
        }
        let user = process.user ?? image?.user ?? ""
        if user != actual.user ?? "" {
            lines.append(
                "the user is \(actual.user?.nonEmpty ?? "root") on Docker, and \(user.nonEmpty ?? "root") here"
            )
        }
        if (process.workdir ?? image?.directory ?? "").pathParts != (actual.directory ?? "").pathParts {
            lines.append("the working directory differs")
        }
        if let memory = container.host.memory.map({ UInt64(clamping: $0) }), memory != service.resources.memory ?? 0 {
            let limits = [memory, service.resources.memory ?? 0].map { $0 == 0 ? "not set" : "\($0 >> 20) MiB" }
            lines.append("the memory limit is \(limits[0]) on Docker, and \(limits[1]) here")
        }
        return lines
    }

    private func hostAccess(of service: Service, in container: DockerContainer) -> [String] {
        func names(of ports: [PublishedPort]) -> [String] {
            ports.flatMap { range in
                range.ports.enumerated().map { offset, port in
                    let place = range.place == .allIPv4 ? .everywhere : range.place
                    let target = range.containerPort + UInt16(offset)
                    return "port \(PublishedPort(port...port, to: target, on: place, transport: range.transport))"
                }
            }
        }
        func capability(_ name: String) -> String { "capability \(name.uppercased().trimmingPrefix("CAP_"))" }
        let host = container.host
        var actual =
            host.networkMode == "host" ? ["the host's network"] : names(of: container.ports.filter { !isTakenOver($0) })
        var planned =
            service.networkMode == .host ? ["the host's network"] : names(of: service.ports.filter { !isTakenOver($0) })
        actual += host.isPrivileged == true ? ["privileged mode"] : (host.capabilities ?? []).map(capability)
        planned += service.privileged ? ["privileged mode"] : service.capabilities.add.map { capability("\($0)") }
        actual += (host.devices ?? []).map { "device \($0["PathOnHost"] ?? "")" }
        if host.gpus?.isEmpty == false { actual.append("a GPU") }
        planned += service.devices.map { $0.source.hasPrefix("/") ? "device \($0.source)" : "a GPU" }
        actual += (host.extraHosts ?? []).map { "extra host \($0.prefix { $0 != ":" && $0 != "=" })" }
        planned += service.extraHosts.map { "extra host \($0.name)" }
        return [
            Set(actual).subtracting(planned).nonEmpty.map { "only Docker has \(Self.list($0))" },
            Set(planned).subtracting(actual).nonEmpty.map { "only your files have \(Self.list($0))" },
        ].compactMap(\.self)
    }

    private func mounts(
        of service: Service,
        in container: DockerContainer,
        reading read: (String, DockerContainer) throws -> Checksums
    ) rethrows -> [String] {
        var lines: [String] = []
        let shipped = shippedFiles(of: service)
        for (path, planned) in shipped.sorted(by: { $0.key < $1.key }) {
            let actual = try read(path, container)
            let changed = Set(actual.keys).union(planned.keys).filter { actual[$0] != planned[$0] }
            guard !changed.isEmpty else { continue }
            lines.append("these files differ: \(Self.list(changed.map { ([path] + $0).joined(separator: "/") }))")
        }
        let covered = (Array(shipped.keys) + service.volumes.map(\.destination)).map(\.pathParts)
        // `DockerData` finds a place for each writable volume.
        for mount in container.mounts ?? [] where mount.type == "bind" || mount.type == "volume" && !mount.isWritable {
            let place = mount.destination.pathParts
            let source = service.mounts.first { $0.destination.pathParts == place }?.source
            guard !covered.contains(place), source?.pathParts != mount.source.pathParts else { continue }
            lines.append("only Docker mounts \(mount.source) at \(mount.destination)")
        }
        let places = (container.mounts ?? []).map(\.destination.pathParts)
        for mount in service.mounts where mount.source.hasPrefix("/") && !places.contains(mount.destination.pathParts) {
            lines.append("only your files mount \(mount.source) at \(mount.destination)")
        }
        return lines
    }

    /// The read-only files, configs and secrets that the deploy would upload, by their paths in the container.
    private func shippedFiles(of service: Service) -> [String: Checksums] {
        func checksum(_ bytes: some Sequence<UInt8>) -> String { Digest.sha256(Array(bytes)).hexadecimal }
        func checksums(of tree: FileTree, at path: [String]) -> Checksums {
            switch tree {
            case .file(_, let bytes): [path: checksum(bytes)]
            case .link: [:]
            case .directory(_, let entries):
                entries.reduce(into: [:]) {
                    $0.merge(checksums(of: $1.tree, at: path + [$1.name])) { first, _ in first }
                }
            }
        }
        var shipped: [String: Checksums] = [:]
        for file in service.files {
            if case .text(let text) = file.content {
                shipped[file.destination] = [[]: checksum(text.utf8)]
            } else if let encoded = files.first(where: { "sha256:\(checksum($0))" == file.digest }) {
                shipped[file.destination] = FileTree(encoded: Array(encoded)).map { checksums(of: $0, at: []) }
            }
        }
        for secret in service.secrets {
            shipped[secret.destination] = [[]: secrets[secret.name].map { checksum($0) } ?? ""]
        }
        return shipped
    }

    private var sharedNetworks: [String] {
        // Docker's built-in networks have no DNS names.
        let names = Set(containers.flatMap { ($0.networks ?? [:]).keys }).subtracting(["bridge", "host", "none"])
        return names.sorted().compactMap { network in
            others.filter { $0.networks?[network] != nil }.map(\.name).nonEmpty.map {
                "the network \(network) also has \(Self.list($0)). After the move, the app and the containers on Docker "
                    + "reach each other only through published ports"
            }
        }
    }

    private static func list(_ names: some Collection<String>) -> String {
        let shown = names.sorted().prefix(5)
        return shown.joined(separator: ", ") + (names.count > shown.count ? " and others" : "")
    }
}

extension [DockerContainer] {
    /// The container that stands for a service with these containers, which are sorted oldest first.
    var representative: DockerContainer? { last(where: \.isRunning) ?? last }
}
