package import StellarCore

// In a cluster with several CPU architectures, a replica must never be placed on a node that cannot run its image. A deploy finds
// that out by pulling. Later batches, rescheduling and rebalancing do not pull first, so the app remembers the result.
extension DesiredApp {
    /// Places some or all of the app's services on nodes of its group that can run their images. See `Placement.assign`.
    func place(
        _ part: App,
        _ input: PlacementInput,
        keeping previous: Assignment,
        replicas: [String: [Int]] = [:],
        partOf whole: App? = nil
    ) throws(PlacementErrors) -> Assignment {
        var input = withPlatforms(input)
        input.group = group
        input.wholeApp = app
        input.occupied = assignment.nodesByService
        return try Placement.assign(part, to: input, keeping: previous, replicas: replicas, partOf: whole)
    }

    /// Whether a node's CPU can run every service that mounts one of the volumes, including stopped services.
    package func canRun(servicesUsing volumes: [VolumeID], on node: Node) -> Bool {
        withPlatforms(PlacementInput(nodes: [])).canRun(imagesOf: volumes.flatMap(app.services(using:)), on: node)
    }

    /// Adds the platforms of the app's images to a placement's input.
    package func withPlatforms(_ input: PlacementInput) -> PlacementInput {
        var input = input
        for (service, pinned) in zip(app.services, pinned.services) {
            guard let platforms = imagePlatforms[pinned.image] else { continue }
            for name in [service.image, pinned.image] {
                // The input may already exclude a platform whose variant could not be pulled.
                input.platforms[name] = input.platforms[name]?.intersection(platforms) ?? Set(platforms)
            }
        }
        return input
    }

    /// The known platforms of the images that the app runs, or could roll back to.
    var platformsInUse: [String: [String]] {
        let specs = releases.flatMap(\.specs)
        let images = Set(specs.flatMap(\.services).map(\.image))
        return imagePlatforms.filter { images.contains($0.key) }
    }
}
