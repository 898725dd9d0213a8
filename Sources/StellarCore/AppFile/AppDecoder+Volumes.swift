extension AppDecoder {
    static let standbyIntervals = Duration.seconds(10)...Duration.seconds(7 * 86_400)

    /// Decodes entries such as `"data:/var/lib/mysql"`, or objects.
    ///
    /// - Parameter mounts: The service's mounts, which must not have the same destination as a volume.
    mutating func volumes(_ fields: DocumentReader.Fields, beside mounts: [Mount]) -> [Volume] {
        let places = limitedList(fields, "volumes", of: "volumes")
        var taken = Set(mounts.map { PathRule.normal($0.destination) })
        var volumes: [Volume] = []
        for place in places {
            guard let volume = Volume.table.decode(place, with: &self) else { continue }
            if !taken.insert(PathRule.normal(volume.destination)).inserted {
                let message =
                    "\(quoted(volume.destination)) is already used by a mount or volume; give each its own destination"
                report(place, message)
            } else if volumes.contains(where: { $0.name == volume.name && $0.contains(volume) }) {
                report(place, "two mounts of volume \(volume.name) overlap; give each a separate \"subpath\"")
            } else {
                volumes.append(volume)
            }
        }
        return volumes
    }

    /// The short form of compose files: `NAME:DESTINATION`, or with `:ro` at the end.
    mutating func volume(short text: String, at place: DocumentReader.Place) -> Volume? {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let problem: String?
        if text.hasPrefix("/") || text.hasPrefix(".") || text.hasPrefix("~") {
            problem = "\(quoted(text)) is a host path; use \"mounts\" to mount it"
        } else if parts.count < 2 || parts.count > 3 || parts.count == 3 && !["ro", "rw"].contains(parts[2]) {
            problem = "invalid volume \(quoted(text)): use NAME:PATH[:ro], such as \"data:/var/lib/mysql\""
        } else if let wrong = Name.problem(with: parts[0]) {
            problem = wrong
        } else {
            problem =
                PathRule.normal(parts[1]) == "/"
                ? "the destination of a volume cannot be /" : PathRule.problem(with: parts[1])
        }
        guard let problem else {
            return Volume(name: parts[0], destination: parts[1], readOnly: parts.last == "ro")
        }
        report(place, problem)
        return nil
    }

    /// Checks that the replicas of one service share a volume only on purpose: two database servers would corrupt it.
    mutating func checkVolumes(of service: Service, _ fields: DocumentReader.Fields) {
        for volume in service.volumes where volume.scope != .replica {
            let own = #"{"name": "\#(volume.name)", "destination": "\#(volume.destination)", "scope": "replica"}"#
            let message: String
            if service.isGlobal {
                message = "a global service runs on every node, so each replica needs its own volume; write \(own)"
            } else if service.replicas > 1, volume.scope == nil, !volume.readOnly {
                message =
                    "\(service.replicas) replicas would write to volume \(quoted(volume.name)), which corrupts a database. To give each "
                    + "replica its own volume, write \(own). To share one volume on one node, use \"scope\": \"app\". "
                    + "In a compose file, declare the volume with x-stellar: {scope: replica} or {scope: app}"
            } else {
                continue
            }
            return report("volumes", of: fields, message)
        }
    }

    /// Checks the services that share a volume against each other.
    mutating func checkSharedVolumes(_ services: [(service: Service, place: DocumentReader.Place)]) {
        var users: [String: [(service: Service, volume: Volume)]] = [:]
        for (service, place) in services {
            let shared = service.volumes.filter { $0.scope != .replica }
            let problems = shared.lazy.flatMap { [users] volume in
                (users[volume.name] ?? []).lazy.compactMap { other -> String? in
                    let start = "shares volume \(quoted(volume.name)) with service \(quoted(other.service.name)), so "
                    if volume.contains(other.volume) { return start + "one \"subpath\" must not be inside the other" }
                    if volume.scope == nil, service.duplicates(other.service), volume.writesSamePath(as: other.volume) {
                        return start
                            + "two copies of the same command would write to it, which corrupts a database. Give each "
                            + "service its own volume name. To share the volume anyway, use \"scope\": \"app\""
                    }
                    if service.userNamespace != other.service.userNamespace {
                        return start + "both need the same \"userns\""
                    }
                    guard let node = service.node, other.service.node ?? node != node else { return nil }
                    return start + "both must run on the same \"node\""
                }
            }
            if let problem = problems.first { reader.report(place.path + ".volumes", at: place.node.offset, problem) }
            for volume in shared { users[volume.name, default: []].append((service, volume)) }
        }
    }
}

extension Service {
    /// Whether both services run the same command from the same image.
    fileprivate func duplicates(_ other: Service) -> Bool {
        image == other.image && process.args == other.process.args && process.entrypoint == other.process.entrypoint
            && process.command == other.process.command
    }
}

extension Volume {
    fileprivate func writesSamePath(as other: Volume) -> Bool {
        !readOnly && !other.readOnly && subpath == other.subpath && destination.pathParts == other.destination.pathParts
    }

    /// Whether one of two directories of a volume is inside the other. A container with the outer one could replace the inner one
    /// with a symlink, and the other container would then mount a directory of the host.
    fileprivate func contains(_ other: Volume) -> Bool {
        subpath.isPath(below: other.subpath) || other.subpath.isPath(below: subpath)
    }
}
