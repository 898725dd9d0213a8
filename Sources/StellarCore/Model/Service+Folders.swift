extension Service {
    /// The folders and files of the node that the service can write to.
    public var writableFolders: Set<String> {
        Set(mounts.filter { $0.type == "bind" && !$0.isReadOnly }.map(\.source))
    }

    /// Whether replicas have data on their nodes: they start again where they were.
    public var hasDataOnNodes: Bool { !volumes.isEmpty || !writableFolders.isEmpty }

    /// Whether two services of one app share a volume, or write to overlapping directories of a node.
    package func sharesFolders(with other: Service) -> Bool {
        !sharedVolumeNames.isDisjoint(with: other.sharedVolumeNames)
            || writableFolders.contains { own in
                other.writableFolders.contains { own == $0 || own.isPath(below: $0) || $0.isPath(below: own) }
            }
    }
}

extension Mount {
    fileprivate var isReadOnly: Bool { options.contains { ["ro", "rro", "readonly"].contains($0) } }
}
