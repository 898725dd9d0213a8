import StellarCore

/// The complete input for building an OCI spec. Equal inputs always produce equal specs.
struct SpecInput: Sendable {
    /// The container's id, which is also its host name if the service has none.
    var id: String
    /// The containerd namespace: the first element of the cgroup path.
    var namespace: String
    var service: Service
    var image: ImageConfiguration
    /// The user of the ``Process``, see ``ImageUser``.
    var user: ImageUser
    /// The file that a network namespace is bound to; nil gives the container a new one with loopback only.
    var networkNamespace: String?
    /// The file to mount at /etc/hosts.
    var hostsFile: String?
    /// The file to mount at /etc/hostname.
    var hostnameFile: String?
    /// The file to mount at /etc/resolv.conf.
    var resolvConf: String?
    var host: HostFacts
    /// The service's devices, plus all of the node's devices if the container is privileged.
    var devices: [OCISpecification.Device] = []
    /// The cgroup rules for the service's devices.
    var deviceRules: [OCISpecification.DeviceRule] = []
    /// See ``ContainerSpecification/allowsRawSockets``.
    var allowsRawSockets = false
}
