import Glibc
import StellarCore

/// The host devices that a container gets, and their cgroup rules.
struct ServiceDevices: Sendable {
    var devices: [OCISpecification.Device] = []
    var rules: [OCISpecification.DeviceRule] = []

    init() {}

    /// Looks up the service's devices. Blocks.
    ///
    /// - Throws: `StellarError` if the node lacks a device or the init binary.
    init(_ service: Service) throws(StellarError) {
        if service.hasInit, access(SpecDefaults.initSource, X_OK) != 0 {
            throw StellarError(
                .failedPrecondition,
                "service \(service.name): init: this node has no \(SpecDefaults.initSource); install it "
                    + "(Debian: tini)"
            )
        }
        for device in service.devices {
            let found = try OCISpecification.Device(device, of: service.name)
            devices.append(found)
            rules.append(
                OCISpecification.DeviceRule(
                    allow: true,
                    type: found.type,
                    major: found.major,
                    minor: found.minor,
                    access: device.access
                )
            )
        }
        guard service.privileged else { return }
        let taken = Set(devices.map(\.path))
        devices += OCISpecification.Device.ofThisNode().filter { !taken.contains($0.path) }
    }
}
