extension Service {
    /// The folders and files of the node that the service can write to.
    public var writableFolders: Set<String> {
        Set(mounts.filter { $0.type == "bind" && !$0.isReadOnly }.map(\.source))
    }

    /// Whether replicas have data on their nodes: they start again where they were.
    public var hasDataOnNodes: Bool { !volumes.isEmpty || !writableFolders.isEmpty }

    /// Whether both write to the same folder of a node, or one to a folder in the other's.
    package func sharesFolders(with other: Service) -> Bool {
        writableFolders.contains { own in
            other.writableFolders.contains { own == $0 || own.isPath(below: $0) || $0.isPath(below: own) }
        }
    }
}

extension Mount {
    fileprivate var isReadOnly: Bool { options.contains { ["ro", "rro", "readonly"].contains($0) } }
}
