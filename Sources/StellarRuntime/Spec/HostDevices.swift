import Glibc
import StellarCore
import StellarSystem

extension OCISpecification.Device {
    /// Lists the node's devices for a privileged container, except terminals and the devices that runc creates.
    ///
    /// Blocks for a few dozen system calls.
    package static func ofThisNode(root: String = "/dev") -> [OCISpecification.Device] {
        let skipped: Set<String> = [
            "pts", "shm", "fd", "mqueue", "console", "null", "zero", "full", "random", "urandom",
        ]
        return all(in: root, skipping: skipped)
    }

    /// Lists the devices in a directory and its subdirectories. As in Docker, links are left out.
    private static func all(in root: String, skipping skipped: Set<String> = []) -> [OCISpecification.Device] {
        var devices: [OCISpecification.Device] = []
        var folders = [root]
        while let folder = folders.popLast() {
            for name in (try? Disk.names(in: folder)) ?? [] where !skipped.contains(name) {
                let path = folder + "/" + name
                var status = stat()
                guard lstat(path, &status) == 0 else { continue }
                switch status.st_mode & S_IFMT {
                case S_IFDIR: folders.append(path)
                case S_IFCHR, S_IFBLK: devices.append(OCISpecification.Device(path: path, status: status))
                default: continue
                }
            }
        }
        return devices.sorted { $0.path < $1.path }
    }

    /// Looks up the device, or the directory of devices, that a service requests.
    ///
    /// - Throws: `StellarError` if the node has no device there.
    static func find(_ device: StellarCore.Device, of service: Service) throws(StellarError) -> [Self] {
        if let found = try lookUp(device.source, as: device.destination, for: service) { return [found] }
        var devices = all(in: device.source).filter(\.isAtKernelPath)
        guard !devices.isEmpty else {
            let place = access(device.source, F_OK) == 0 ? "files in \(device.source)" : device.source
            throw StellarError(
                .failedPrecondition,
                "service \(service.name): devices: this node has no device \(place); connect the device, or remove it from the list"
            )
        }
        for index in devices.indices {
            let names = devices[index].path.pathParts.dropFirst(device.source.pathParts.count)
            devices[index].path = "/" + (device.destination.pathParts + names).joined(separator: "/")
        }
        return devices
    }

    /// Whether the kernel gave the device this path. A container that also mounts the directory could otherwise create a
    /// file for the node's disk there, and get access to it at its next start.
    var isAtKernelPath: Bool {
        // Proprietary drivers do not register their character devices.
        guard let facts = ProcFile.read("/sys/dev/\(type == "b" ? "block" : "char")/\(major):\(minor)/uevent") else {
            return type == "c"
        }
        let name = path.pathParts.dropFirst().joined(separator: "/")
        return path.pathParts.first == "dev" && facts.split(separator: "\n").contains("DEVNAME=\(name)"[...])
    }

    /// Completes an entry of a CDI file from the node's device, whose numbers can change at each boot.
    ///
    /// - Throws: `StellarError` if the node lacks the device and the entry does not describe it.
    init(_ node: CDIFile.DeviceNode, of service: Service) throws(StellarError) {
        let source = node.hostPath ?? node.path
        if let found = try Self.lookUp(source, as: node.path, for: service) {
            self = found
        } else if let type = node.type, let major = node.major {
            self = Self(
                path: node.path,
                type: type,
                major: major,
                minor: node.minor ?? 0,
                fileMode: 0o666,
                uid: 0,
                gid: 0
            )
        } else {
            throw StellarError(
                .failedPrecondition,
                "service \(service.name): devices: a CDI file lists \(source), which this node does not have; "
                    + "load the driver, or generate the file again"
            )
        }
        fileMode = (node.fileMode ?? fileMode) & 0o7777
        uid = node.uid ?? uid
        gid = node.gid ?? gid
    }

    /// Returns the device at `source` with its path in the container, or nil if there is none.
    ///
    /// - Throws: `StellarError` if the service could have put another device there. A privileged one has them all anyway.
    private static func lookUp(_ source: String, as path: String, for service: Service) throws(StellarError) -> Self? {
        var status = stat()
        // A device often has a stable name that is a link: /dev/serial/by-id/….
        guard stat(source, &status) == 0, [S_IFCHR, S_IFBLK].contains(status.st_mode & S_IFMT) else { return nil }
        if !service.privileged, !Self(path: source, status: status).isAtKernelPath,
            let directory = WritableDirectories(of: service).source(controlling: source)
        {
            throw StellarError(
                .failedPrecondition,
                "service \(service.name): devices: the container could replace \(source) with any device of the node, "
                    + "because it can write to \(directory); check that it is the right device, and mount "
                    + "\(directory) read-only (:ro), which still lets the container write to the device"
            )
        }
        return Self(path: path, status: status)
    }

    private init(path: String, status: stat) {
        self.init(
            path: path,
            type: status.st_mode & S_IFMT == S_IFBLK ? "b" : "c",
            major: Int64(Self.major(of: status.st_rdev)),
            minor: Int64(Self.minor(of: status.st_rdev)),
            fileMode: UInt32(status.st_mode & 0o7777),
            uid: status.st_uid,
            gid: status.st_gid
        )
    }

    // The layout of Linux' dev_t (makedev(3)); the C library's macros are not visible to Swift.
    private static func major(of device: dev_t) -> dev_t {
        (device >> 8) & 0xFFF | (device >> 32) & 0xFFFF_F000
    }

    private static func minor(of device: dev_t) -> dev_t {
        device & 0xFF | (device >> 12) & 0xFFFF_FF00
    }
}
