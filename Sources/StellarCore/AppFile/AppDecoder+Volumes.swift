extension AppDecoder {
    /// Entries as `"data:/var/lib/mysql"`, or as objects.
    ///
    /// - Parameter mounts: the service's: no two of both share a destination.
    mutating func volumes(_ fields: DocumentReader.Fields, beside mounts: [Mount]) -> [Volume] {
        let places = reader.list(fields, "volumes", of: "volumes")
        guard withinLimit(places, fields, "volumes") else { return [] }
        var taken = Set(mounts.map { PathRule.normal($0.destination) })
        var volumes: [Volume] = []
        for place in places {
            guard let volume = volume(place) else { continue }
            if !taken.insert(PathRule.normal(volume.destination)).inserted {
                let message = "\(quoted(volume.destination)) has another mount or volume; give each its own destination"
                reader.report(place.path, at: place.node.offset, message)
            } else if volumes.contains(where: { $0.name == volume.name && $0.contains(volume) }) {
                let message = "two folders of volume \(volume.name) overlap; give each a \"subpath\" of its own"
                reader.report(place.path, at: place.node.offset, message)
            } else {
                volumes.append(volume)
            }
        }
        return volumes
    }

    private mutating func volume(_ place: DocumentReader.Place) -> Volume? {
        if case .string(let text) = place.node.value { return volume(text, place) }
        let hints = [
            "target": "use \"destination\"", "source": "use \"name\"; for a folder of the node, use \"mounts\"",
        ]
        guard
            let fields = reader.object(
                place.node,
                place.path,
                of: "a volume",
                known: AppSchema.volume.names,
                hints: hints
            )
        else { return nil }
        let name = requiredName(fields, "name", of: "the volume")
        let destination = destination(fields)
        guard let name, let destination else { return nil }
        var volume = Volume(name: name, destination: destination)
        volume.readOnly = reader.bool(fields, "read_only") ?? false
        guard let subpath = reader.string(fields, "subpath"), !subpath.isEmpty else { return volume }
        volume.subpath = subpath.pathParts.joined(separator: "/")
        if subpath.isAbsolutePath || PathRule.problem(with: "/" + subpath) != nil {
            let message = "\(quoted(subpath)) is no relative path inside the volume; write it as \"mysql/data\""
            reader.report(fields.path("subpath"), at: fields.offset("subpath"), message)
        }
        return volume
    }

    /// The short form of compose files: `NAME:DESTINATION`, or with `:ro` at the end.
    private mutating func volume(_ text: String, _ place: DocumentReader.Place) -> Volume? {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let problem: String?
        if text.hasPrefix("/") || text.hasPrefix(".") || text.hasPrefix("~") {
            problem = "\(quoted(text)) names a folder of the node; for that use \"mounts\""
        } else if parts.count < 2 || parts.count > 3 || parts.count == 3 && !["ro", "rw"].contains(parts[2]) {
            problem = "\(quoted(text)) is no volume; write it as \"data:/var/lib/mysql\""
        } else if let wrong = Name.problem(with: parts[0]) {
            problem = "its name " + wrong
        } else {
            problem =
                PathRule.normal(parts[1]) == "/"
                ? "the destination of a volume cannot be /" : PathRule.problem(with: parts[1])
        }
        guard let problem else {
            return Volume(name: parts[0], destination: parts[1], readOnly: parts.last == "ro")
        }
        reader.report(place.path, at: place.node.offset, problem)
        return nil
    }
}

extension Volume {
    /// Whether one of the two folders of a volume is in the other: a program with the outer one could put a link in the place of the
    /// inner one, and would get a folder of the node with the next start.
    fileprivate func contains(_ other: Volume) -> Bool {
        subpath.isPath(below: other.subpath) || other.subpath.isPath(below: subpath)
    }
}
