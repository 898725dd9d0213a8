/// A hash of the parts of a service that shape its containers.
///
/// A node stores it with the container. If the hash of the desired service differs, the node recreates the
/// container. The hash leaves out what can change without a new container: labels, node, replicas, mode, placement preference, time until a node is lost, availability,
/// restart policy, update policy, health check, endpoints, ports, log limits, pull policy, drain timeout and stop grace period. The tag of an image
/// with a digest does not count: another tag of the same image changes nothing.
package struct SpecificationHash: Sendable, Hashable, Codable, CustomStringConvertible {
    /// The hash: 16 hexadecimal digits.
    package let description: String

    /// Creates a hash from its ``description``, e.g. from the label.
    package init(_ description: String) {
        self.description = description
    }

    /// Creates the hash of a service: the fingerprint of its canonical app file form. A person who can write
    /// the file can also delete the app, so that protects enough.
    ///
    /// - Parameter withLabels: as earlier releases made it, whose containers are kept.
    package init(of service: Service, withLabels: Bool = false) {
        var shape = service
        if !withLabels { shape.labels = [:] }
        shape.node = nil
        (shape.replicas, shape.isGlobal, shape.lostAfter) = (1, false, Service.defaultLostAfter)
        (shape.runsOnce, shape.onReturn) = (false, .keepOriginal)
        shape.placementPreference = nil
        shape.restart = .always
        shape.healthCheck = nil
        shape.update = UpdatePolicy()
        shape.endpoints = []
        shape.ports = []
        shape.stopGracePeriod = Service.defaultStopGracePeriod
        shape.drainTimeout = Service.defaultDrainTimeout
        shape.pullPolicy = nil
        shape.logging = LogLimits()
        if let image = ImageReference(service.image), image.digest != nil { shape.image = image.untagged.description }
        description = fingerprint(of: AppFile.node(of: shape).text(indented: false))
    }

    /// The label in which earlier releases stored the hash.
    package static let label = "stellar.io/specification"
}
