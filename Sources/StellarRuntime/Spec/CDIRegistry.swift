import StellarCore
import StellarSystem

/// The devices that this node's ``CDIFile``s define.
struct CDIRegistry {
    /// A device in a later directory overrides one of the same name.
    static let directories = ["/etc/cdi", "/var/run/cdi"]
    /// The limit for each directory. A vendor usually writes one file.
    private static let maximumFiles = 256

    private var devices: [String: [CDIFile.Edits]] = [:]
    private var invalidFiles: [String] = []

    /// Reads the files. An invalid file does not affect the devices of the others. Blocks.
    init(directories: [String] = Self.directories) {
        for directory in directories {
            let names = ((try? Disk.names(in: directory)) ?? []).filter {
                $0.hasSuffix(".json") || $0.hasSuffix(".yaml")
            }
            for name in names.sorted().prefix(Self.maximumFiles) {
                let path = "\(directory)/\(name)"
                guard let bytes = ProcFile.bytes(path, limit: CDIFile.maximumBytes),
                    let file = try? CDIFile(bytes, isJSON: name.hasSuffix(".json"))
                else {
                    invalidFiles.append(path)
                    continue
                }
                for device in file.devices {
                    devices["\(file.kind)=\(device.name)"] = [file.containerEdits, device.containerEdits].compactMap(
                        \.self
                    )
                }
            }
        }
    }

    func contains(_ name: String) -> Bool { devices[name] != nil }

    /// Returns the edits for a service's CDI devices. Edits that several devices share appear once.
    ///
    /// - Throws: `StellarError` if no file defines one of the devices.
    func edits(for service: Service) throws(StellarError) -> [CDIFile.Edits] {
        var all: [CDIFile.Edits] = []
        for device in service.devices where device.isCDI {
            guard let edits = devices[device.source] else {
                throw StellarError(
                    .failedPrecondition,
                    "service \(service.name): devices: this node has no device \(device.source); \(advice(for: device.source))"
                )
            }
            all += edits.filter { !all.contains($0) }
        }
        return all
    }

    private func advice(for name: String) -> String {
        let kind = name.prefix { $0 != "=" }
        let others = devices.keys.filter { $0.hasPrefix("\(kind)=") }.sorted()
        if !others.isEmpty { return "use one of \(others.joined(separator: ", "))" }
        let remedy =
            kind == "nvidia.com/gpu"
            ? "on the node with the GPU, install the NVIDIA Container Toolkit and run: "
                + "nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml"
            : "on the node with the device, put its vendor's CDI file in /etc/cdi"
        return (invalidFiles.map { "\($0) is not a valid CDI file" } + [remedy]).joined(separator: "; ")
    }
}
