extension Service {
    /// The mounted host paths that other nodes may not have. They pin each replica to its node.
    package var pinningPaths: Set<String> { Set(mounts.filter(\.pinsReplica).map(\.source)) }

    /// The host paths that the service bind-mounts with write access, and in which it can therefore store data.
    package var writableFolders: Set<String> { Set(mounts.filter { $0.pinsReplica && !$0.isReadOnly }.map(\.source)) }

    /// The ``writableFolders`` that are not part of the system, such as a socket in `/run`.
    package var dataFolders: Set<String> { Set(mounts.filter { $0.holdsData && !$0.isReadOnly }.map(\.source)) }

    /// Whether the service stores data on its nodes, in volumes or in writable bind mounts.
    public var hasDataOnNodes: Bool { !volumes.isEmpty || !writableFolders.isEmpty }

    /// Whether two services of one app share a volume, or write to overlapping directories of a node.
    package func sharesFolders(with other: Service) -> Bool {
        sharesVolume(with: other)
            || writableFolders.contains { own in
                other.writableFolders.contains { own == $0 || own.isPath(below: $0) || $0.isPath(below: own) }
            }
    }

    /// The bind mounts that decide where the service runs.
    package var dataMounts: [Mount] { isGlobal ? [] : mounts.filter(\.holdsData) }

    /// The mounted host paths, other than system paths.
    package var hostDataPaths: [String] { mounts.filter(\.holdsData).map(\.normalSource) }

    /// Whether the app file asks for replicas on several nodes, each of which has its own host paths.
    var isSpread: Bool {
        replicas > maxReplicasPerNode ?? .max || placementPreference?.spread.isEmpty == false
    }

    /// Whether one of two services writes to a host path that the other mounts, and the app file does not keep them apart.
    func sharesHostPath(with other: Service) -> Bool {
        guard !mounts.isEmpty, !other.mounts.isEmpty, !isSpread, !other.isSpread else { return false }
        // A path that Stellar does not create is one that the operator provides on each node, such as a network share.
        if name == other.name { return dataMounts.contains { $0.createsSource && !$0.isReadOnly } }
        if choosesNodes, other.choosesNodes, node != other.node || placementPreference != other.placementPreference {
            return false
        }
        return commonHostPath(with: other) != nil
    }

    /// A host path of this service that overlaps one of `other`, and to which at least one of them writes.
    package func commonHostPath(with other: Service) -> String? {
        let others = other.dataMounts
        return dataMounts.first { own in
            others.contains { !(own.isReadOnly && $0.isReadOnly) && own.overlaps($0.source) }
        }?.normalSource
    }

    var choosesNodes: Bool { node != nil || placementPreference?.allowsEveryNode == false }
}

extension Mount {
    static let timeZonePaths = ["/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo"]
    /// Files that every node has, and that containers only read even if the mount is writable.
    private static let timeZoneFiles = timeZonePaths.prefix(2).map(\.pathParts)
    /// Paths that every node has, and that hold no data of an app.
    private static let systemPaths = [
        "/proc", "/sys", "/dev", "/run", "/var/run", "/lib/modules", "/usr/lib/modules", "/usr/share/zoneinfo",
        "/etc/machine-id", "/etc/os-release",
    ].map(\.pathParts)

    /// Paths that describe the host, and that some distributions or minimal installations lack.
    private static let optionalPaths =
        timeZoneFiles
        + [
            "/usr/share/zoneinfo", "/etc/machine-id", "/lib/modules", "/usr/lib/modules", "/run/dbus", "/var/run/dbus",
            "/run/udev",
        ].map(\.pathParts)

    /// Whether a container starts without this mount if the node lacks its source. Docker would mount an empty directory.
    package var isOptional: Bool {
        type == "bind"
            && (Self.optionalPaths.contains(source.pathParts) || Self.timeZoneFiles.contains(destination.pathParts))
    }

    fileprivate var pinsReplica: Bool {
        guard type == "bind" else { return false }
        let parts = source.pathParts
        return !Self.timeZoneFiles.contains(parts)
            && !(isReadOnly && Self.systemPaths.contains { parts.starts(with: $0) })
    }

    fileprivate var holdsData: Bool {
        let parts = source.pathParts
        return pinsReplica && !parts.isEmpty && !Self.systemPaths.contains { parts.starts(with: $0) }
    }

    /// Whether the source is `path`, contains it or is inside it.
    func overlaps(_ path: String) -> Bool { zip(source.pathParts, path.pathParts).allSatisfy { $0 == $1 } }

    package var normalSource: String { PathRule.normal(source) }

    package var isReadOnly: Bool { options.contains { ["ro", "rro", "readonly"].contains($0) } }
}
