package import StellarCore

/// The input to ``ContainerRuntime/create(_:)``.
package struct ContainerSpecification: Sendable, Hashable {
    /// The container's id, and the name of its snapshot. At most 76 characters (containerd).
    package var id: String
    /// The reference of the image, in its full form. It must have been pulled.
    package var image: String
    /// The service, which defines the command, user, limits, mounts and capabilities.
    package var service: Service
    /// The host name in the container; at most 64 bytes (Linux).
    package var hostname: String
    /// The network namespace to join, or nil to create one with only a loopback interface.
    package var networkNamespace: String?
    /// The user namespace that owns ``networkNamespace``, for a service with `userns`.
    package var userNamespace: String?
    /// The file mounted as /etc/hosts; nil leaves the image's. The container can write to this file and the next two,
    /// unless its root file system is read-only.
    package var hosts: String?
    /// The file mounted as /etc/hostname; nil leaves the image's.
    package var hostnameFile: String?
    /// The file mounted as /etc/resolv.conf; nil leaves the image's.
    package var resolvConf: String?
    /// The directory with the node's volumes; nil mounts none.
    package var volumes: String?
    /// The replica whose volumes the container mounts, if that is not the container itself.
    package var volumeOwner: ContainerID?
    /// The files that are written for the container and mounted into it.
    package var files: [ContainerFile] = []
    /// Labels of the container. One under `stellar.io/` marks it as Stellar's, see
    /// ``ContainerRuntime/sweep(keeping:)``.
    package var labels: [String: String]
    /// Documents stored with the container, by key (`stellar.io/extensions/Service`).
    package var extensions: [String: ContainerInfo.Document]

    package init(
        id: String,
        image: String,
        service: Service,
        hostname: String? = nil,
        networkNamespace: String? = nil,
        hosts: String? = nil,
        hostnameFile: String? = nil,
        resolvConf: String? = nil,
        volumes: String? = nil,
        labels: [String: String] = [:],
        extensions: [String: ContainerInfo.Document] = [:]
    ) {
        self.id = id
        self.image = image
        self.service = service
        self.hostname = hostname ?? service.hostname ?? id
        self.networkNamespace = networkNamespace
        self.hosts = hosts
        self.hostnameFile = hostnameFile
        self.resolvConf = resolvConf
        self.volumes = volumes
        self.labels = labels
        self.extensions = extensions
    }
}
