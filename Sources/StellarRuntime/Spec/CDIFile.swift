import FoundationEssentials
import StellarCore
import StellarYAML

/// A file of the Container Device Interface, in which a vendor lists what a container needs to use each device.
///
/// Member names are those of SPEC.md in github.com/cncf-tags/container-device-interface.
struct CDIFile: Decodable {
    /// A file for eight partitioned GPUs has about a tenth of this.
    static let maximumBytes = 1 << 20

    /// `VENDOR/CLASS`.
    var kind: String
    var devices: [Device]
    /// The edits that all of the devices need.
    var containerEdits: Edits?

    struct Device: Decodable {
        var name: String
        var containerEdits: Edits?
    }

    struct Edits: Decodable, Hashable {
        var env: [String]?
        var deviceNodes: [DeviceNode]?
        var mounts: [Mount]?
        var hooks: [Hook]?
        var additionalGids: [UInt32]?
    }

    struct DeviceNode: Decodable, Hashable {
        var path: String
        var hostPath: String?
        var type: String?
        var major: Int64?
        var minor: Int64?
        var fileMode: UInt32?
        var permissions: String?
        var uid: UInt32?
        var gid: UInt32?
    }

    struct Mount: Decodable, Hashable {
        var hostPath: String
        var containerPath: String
        var type: String?
        var options: [String]?
    }

    struct Hook: Decodable, Hashable {
        var hookName: String
        var path: String
        var args: [String]?
        var env: [String]?
        var timeout: Int?
    }

    init(_ bytes: [UInt8], isJSON: Bool) throws {
        let text: [UInt8] = try TextFile(bytes).validated()
        let json =
            isJSON
            ? text : Array(try YAMLReader.read(text, maximumSize: Self.maximumBytes).text(indented: false).utf8)
        self = try JSONDecoder().decode(Self.self, from: Data(json))
    }
}

extension OCISpecification {
    /// Applies all edits but the device nodes, which ``ServiceDevices`` looks up.
    mutating func apply(_ edits: CDIFile.Edits) {
        for entry in edits.env ?? [] {
            let name = entry.prefix { $0 != "=" }
            process.env.removeAll { $0.hasPrefix("\(name)=") }
            process.env.append(entry)
        }
        for group in edits.additionalGids ?? [] where group != 0 && !process.user.additionalGids.contains(group) {
            process.user.additionalGids.append(group)
        }
        for mount in edits.mounts ?? [] {
            mounts.removeAll { $0.destination == mount.containerPath }
            mounts.append(
                Mount(
                    mount.containerPath,
                    type: mount.type ?? "bind",
                    source: mount.hostPath,
                    options: mount.options ?? ["rbind"]
                )
            )
        }
        mounts = SpecMounts.withKernelPathsLast(mounts)
        for hook in edits.hooks ?? [] {
            // Without variables of its own, a hook would inherit the image's, such as LD_PRELOAD (CVE-2025-23266).
            let env = hook.env?.nonEmpty ?? [SpecDefaults.path]
            let added = Hook(path: hook.path, args: hook.args, env: env, timeout: hook.timeout)
            hooks = (hooks ?? [:]).merging([hook.hookName: [added]]) { $0 + $1 }
        }
    }
}
