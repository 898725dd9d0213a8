import Glibc
import StellarCore

/// The host devices that a container gets, and their cgroup rules.
struct ServiceDevices: Sendable {
    var devices: [OCISpecification.Device] = []
    var rules: [OCISpecification.DeviceRule] = []
    private var edits: [CDIFile.Edits] = []

    init() {}

    /// Looks up the service's devices. Blocks.
    ///
    /// - Throws: `StellarError` if the node lacks a device or the init binary, or a container could have replaced a device.
    init(_ service: Service, cdiDirectories: [String] = CDIRegistry.directories) throws(StellarError) {
        if service.hasInit, access(SpecDefaults.initSource, X_OK) != 0 {
            throw StellarError(
                .failedPrecondition,
                "service \(service.name): init: this node has no \(SpecDefaults.initSource); install it "
                    + "(Debian: tini)"
            )
        }
        for device in service.devices where !device.isCDI {
            for found in try OCISpecification.Device.find(device, of: service) {
                add(found, access: device.access)
            }
        }
        if service.devices.contains(where: \.isCDI) {
            edits = try CDIRegistry(directories: cdiDirectories).edits(for: service)
        }
        for node in edits.flatMap({ $0.deviceNodes ?? [] }) {
            add(try OCISpecification.Device(node, of: service), access: node.permissions ?? Device.fullAccess)
        }
        guard service.privileged else { return }
        let taken = Set(devices.map(\.path))
        devices += OCISpecification.Device.ofThisNode().filter { !taken.contains($0.path) }
    }

    /// Replaces the devices of a spec that has no CDI edits yet, and applies the edits.
    func apply(to specification: inout OCISpecification) {
        specification.linux.devices = devices
        specification.linux.resources.devices = specification.linux.resources.devices.filter { $0.type == nil } + rules
        for edit in edits { specification.apply(edit) }
        // As in other runtimes, a CDI device without an owner belongs to the process's user.
        let unowned = Set(edits.flatMap { $0.deviceNodes ?? [] }.filter { $0.uid == nil }.map(\.path))
        let uid = specification.process.user.uid
        for index in devices.indices where unowned.contains(devices[index].path) {
            specification.linux.devices?[index].uid = uid
        }
    }

    private mutating func add(_ device: OCISpecification.Device, access: String) {
        devices.removeAll { $0.path == device.path }
        devices.append(device)
        // A CDI file can ask for a device that is visible but cannot be opened.
        guard access != "none" else { return }
        rules.append(.init(allow: true, type: device.type, major: device.major, minor: device.minor, access: access))
    }
}
