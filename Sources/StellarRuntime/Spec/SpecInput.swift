package import StellarCore

/// The complete input for building an OCI spec. Equal inputs always produce equal specs.
package struct SpecInput: Sendable {
    /// The container's id, which is also its host name if the service has none.
    package var id: String
    /// The containerd namespace: the first element of the cgroup path.
    package var namespace: String
    package var service: Service
    package var image: ImageConfiguration
    /// The user of the ``Process``, see ``ImageUser``.
    package var user: ImageUser
    /// The file that a network namespace is bound to; nil gives the container a new one with loopback only.
    package var networkNamespace: String?
    /// The file to mount at /etc/hosts.
    package var hostsFile: String?
    /// The file to mount at /etc/hostname.
    package var hostnameFile: String?
    /// The file to mount at /etc/resolv.conf.
    package var resolvConf: String?
    package var host: HostFacts
    /// The service's devices, plus all of the node's devices if the container is privileged.
    package var devices: [OCISpecification.Device]
    /// The cgroup rules for the service's devices.
    package var deviceRules: [OCISpecification.DeviceRule]
    /// See ``ContainerSpecification/allowsRawSockets``.
    package var allowsRawSockets = false

    package init(
        id: String,
        namespace: String,
        service: Service,
        image: ImageConfiguration,
        user: ImageUser,
        networkNamespace: String?,
        hostsFile: String?,
        hostnameFile: String? = nil,
        resolvConf: String?,
        host: HostFacts,
        devices: [OCISpecification.Device] = [],
        deviceRules: [OCISpecification.DeviceRule] = []
    ) {
        self.id = id
        self.namespace = namespace
        self.service = service
        self.image = image
        self.user = user
        self.networkNamespace = networkNamespace
        self.hostsFile = hostsFile
        self.hostnameFile = hostnameFile
        self.resolvConf = resolvConf
        self.host = host
        self.devices = devices
        self.deviceRules = deviceRules
    }
}
