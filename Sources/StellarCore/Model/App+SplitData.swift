// A per-replica volume splits a service's data as soon as there are two replicas. That is intended if the app's file gives the
// volume that scope, but not if the volume comes from an image, or got its scope by default.
extension App {
    private static let unscopedLabel: String = "stellar.unscoped-volumes"

    /// The names of the volumes that belong to each replica although the Compose file gives them no scope: anonymous volumes,
    /// and those of global services. A label keeps as many of them as fit.
    package var unscopedVolumes: Set<String> {
        get { Set((labels[Self.unscopedLabel] ?? "").split(separator: ",").map(String.init)) }
        set {
            var room: Int = Labels.maximumBytes - Self.unscopedLabel.utf8.count
            let names: [String] = newValue.sorted().filter { name in
                room -= name.utf8.count + 1
                return room >= 0
            }
            labels[Self.unscopedLabel] = names.joined(separator: ",").nonEmpty
        }
    }

    /// The volumes that each replica of a service writes to separately, although the app's file does not say so.
    package func implicitReplicaVolumes(of service: Service) -> [Volume] {
        let (own, unscoped): ([Volume], Set<String>) = (service.replicaVolumes, unscopedVolumes)
        // A service that asks for separate data also expects that of its image's volumes.
        let isIntended: Bool = own.contains { !$0.isOfImage && !unscoped.contains($0.name) }
        return own.filter { $0.isOfImage ? !isIntended : unscoped.contains($0.name) }
    }
}

extension Service {
    /// The writable volumes of which each replica has its own.
    package var replicaVolumes: [Volume] { volumes.filter { $0.scope == .replica && !$0.readOnly } }

    /// Whether the service has several replicas, or gets them when a node joins.
    package var mayHaveSeveralReplicas: Bool { isGlobal || replicas > 1 }

    /// Whether the service has separate copies of its data, or gets them when a node joins.
    package var hasSplitData: Bool { mayHaveSeveralReplicas && !replicaVolumes.isEmpty }
}
