import FoundationEssentials

/// The specification of a container for runc: the part of the OCI runtime specification (1.0.2) that Stellar uses.
///
/// Member names are the specification's JSON names. containerd stores it with the container as an `Any` whose type URL
/// is ``ContainerInfo/specificationTypeURL``.
package struct OCISpecification: Codable, Hashable, Sendable {
    /// The annotation with the container's id: identifies Stellar's bundles, also those that containerd does not know
    /// any more.
    package static let containerAnnotation = "stellar.io/container"

    package var ociVersion = "1.0.2"
    package var process: Process
    package var root: Root
    package var hostname: String
    package var mounts: [Mount]
    package var annotations: [String: String]
    package var linux: Linux
    /// The node's programs that runc calls, by stage, such as `createContainer`.
    package var hooks: [String: [Hook]]?

    package struct Hook: Codable, Hashable, Sendable {
        package var path: String
        package var args: [String]?
        package var env: [String]?
        /// In seconds.
        package var timeout: Int?
    }

    package struct Process: Codable, Hashable, Sendable {
        package var user: User
        package var args: [String]
        package var env: [String]
        package var cwd: String
        package var capabilities: Capabilities
        package var rlimits: [Rlimit]
        package var noNewPrivileges: Bool
        /// The OOM score adjustment, from -1000 to 1000. Higher values are killed first (proc(5), `oom_score_adj`).
        package var oomScoreAdj: Int
        /// Whether the process gets a pseudo-terminal; nil is false.
        package var terminal: Bool?
        /// nil leaves the process unconfined.
        package var apparmorProfile: String?
    }

    package struct User: Codable, Hashable, Sendable {
        package var uid: UInt32
        package var gid: UInt32
        package var additionalGids: [UInt32]
    }

    /// The capability sets (capabilities(7)). The inheritable and ambient sets stay empty, so that a non-root process
    /// gains only the file capabilities in the image.
    package struct Capabilities: Codable, Hashable, Sendable {
        package var bounding: [String]
        package var effective: [String]
        package var permitted: [String]
    }

    package struct Rlimit: Codable, Hashable, Sendable {
        package var type: String
        package var hard: UInt64
        package var soft: UInt64
    }

    package struct Root: Codable, Hashable, Sendable {
        package var path: String
        package var readonly: Bool
    }

    package struct Mount: Codable, Hashable, Sendable {
        package var destination: String
        package var type: String
        package var source: String
        package var options: [String]

        package init(_ destination: String, type: String, source: String, options: [String]) {
            self.destination = destination
            self.type = type
            self.source = source
            self.options = options
        }
    }

    package struct Linux: Codable, Hashable, Sendable {
        package var resources: Resources
        package var sysctl: [String: String]?
        package var cgroupsPath: String
        package var namespaces: [Namespace]
        package var devices: [Device]?
        package var seccomp: SeccompProfile?
        package var maskedPaths: [String]
        package var readonlyPaths: [String]
        package var uidMappings: [UserMapping]?
        package var gidMappings: [UserMapping]?
    }

    /// A new namespace, or an existing one at `path`.
    package struct Namespace: Codable, Hashable, Sendable {
        package var type: String
        package var path: String?
    }

    package struct Resources: Codable, Hashable, Sendable {
        package var devices: [DeviceRule]
        package var cpu: CPU?
        package var memory: Memory?
        package var pids: Pids?

        package struct CPU: Codable, Hashable, Sendable {
            /// Microseconds of CPU time in each period.
            package var quota: Int64
            /// The period in microseconds.
            package var period: UInt64
        }

        package struct Memory: Codable, Hashable, Sendable {
            /// The memory limit in bytes.
            package var limit: Int64
            /// The combined limit on memory and swap, in bytes.
            package var swap: Int64?
        }

        package struct Pids: Codable, Hashable, Sendable {
            package var limit: Int64
        }
    }

    /// A device cgroup rule. runc adds rules for the standard devices (null, zero, random, tty, pts).
    package struct DeviceRule: Codable, Hashable, Sendable {
        package var allow: Bool
        /// `c` or `b`. Nil matches any type, just as a nil major or minor number matches any number.
        package var type: String?
        package var major: Int64?
        package var minor: Int64?
        package var access: String
    }

    /// A device node to create in the container (mknod(2)).
    package struct Device: Codable, Hashable, Sendable {
        package var path: String
        /// `c` or `b`.
        package var type: String
        package var major: Int64
        package var minor: Int64
        package var fileMode: UInt32
        package var uid: UInt32
        package var gid: UInt32
    }
}

extension OCISpecification {
    /// Encodes the spec deterministically, in the form that containerd stores.
    package func json() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Array(try encoder.encode(self))
    }
}
