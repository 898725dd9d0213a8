import CStellarLinux
import FoundationEssentials
import Glibc
package import StellarCore
import StellarSystem
import Synchronization

/// Gives containers their secrets through a tmpfs, so that no value reaches containerd's database or the disk.
///
/// Secret files are bind mounts. The environment is part of the OCI spec, which containerd stores, so that spec keeps the
/// `secret://` references. A copy with the values is written to the tmpfs, and a wrapper around runc makes the task's bundle
/// use that copy. Nothing is added to the container, so any image works.
package struct ContainerSecrets: Sendable {
    /// Has a subdirectory for each container that uses secrets.
    private let directory: String
    /// The path of the wrapper. It is not in ``directory``, because `/run` is usually mounted with `noexec`.
    let wrapper: String

    package init(stateDirectory: String, dataDirectory: String) {
        directory = "\(stateDirectory)/secrets"
        wrapper = "\(dataDirectory)/runc-with-secrets"
    }

    /// Writes the wrapper. The shim calls `runc … create --bundle PATH/ID …`.
    package func installWrapper() async throws {
        let script = """
            #!/bin/sh
            # Written by Stellar. Runs runc with the OCI spec that has the container's secrets.
            secrets='\(directory.replacing("'", with: #"'\''"#))'
            previous=
            for argument; do
                if [ "$previous" = --bundle ]; then
                    ln -sf "$secrets/${argument##*/}/config.json" "$argument/config.json" || exit
                fi
                previous=$argument
            done
            exec runc "$@"

            """
        try await blocking {
            guard ProcFile.read(wrapper) != script else { return }
            try Self.write(Array(script.utf8), to: wrapper, mode: 0o700)
        }
    }

    /// The mounts of a service's secret files.
    package func mounts(of service: Service, container id: String) -> [Mount] {
        // In a user namespace, a bind mount must repeat the flags of its source (mount_namespaces(7)).
        let options = ["ro", "nosuid", "nodev", "noexec"]
        return service.secrets.enumerated().map { index, file in
            Mount(source: "\(directory)/\(id)/\(index)", destination: file.destination, options: options)
        }
    }

    /// Writes a container's secrets. Call this before each new task, because a reboot empties the tmpfs.
    ///
    /// - Parameter values: the value of each secret that the container uses, by name.
    package func write(_ values: [String: [UInt8]], for service: Service, container id: String) async throws {
        let environment = try Self.environment(of: service, values: values)
        try await remove(id)
        guard !values.isEmpty else { return }
        try await blocking {
            try mountTmpfs()
            try Self.makeDirectory("\(directory)/\(id)")
            for (file, mount) in zip(service.secrets, mounts(of: service, container: id)) {
                try Self.write(values[file.name] ?? [], to: mount.source, mode: file.mode)
            }
            try setOwners(for: service, container: id, processUser: 0)
            guard !environment.isEmpty else { return }
            try Self.write(Array(environment.joined(separator: "\0").utf8), to: environmentPath(id))
        }
    }

    /// Sets the owners of a container's secret files. Blocks.
    func setOwners(for service: Service, container id: String, processUser: UInt32) throws {
        let mapping = service.userNamespace == .auto ? UserMapping(container: id) : nil
        for (file, mount) in zip(service.secrets, mounts(of: service, container: id)) {
            let owner = ImageUser(uid: file.belongsToProcess ? processUser : file.uid ?? 0, gid: file.gid).onNode(
                mapping
            )
            guard chown(mount.source, owner.uid, owner.gid) == 0 else { throw Disk.failure("chown", mount.source) }
        }
    }

    /// Removes a container's secrets, if it has any.
    package func remove(_ id: String) async throws {
        let path = "\(directory)/\(id)"
        guard ContainerID(id) != nil, access(path, F_OK) == 0 else { return }
        try await blocking { try FileManager.default.removeItem(atPath: path) }
    }

    /// Whether a container has secrets in its environment, and so needs the wrapper.
    func hasEnvironment(_ id: String) -> Bool { access(environmentPath(id), F_OK) == 0 }

    /// A container's stored OCI spec, with the values of the secrets in its environment.
    func resolve(_ specification: [UInt8], container id: String) throws -> [UInt8] {
        guard let bytes = ProcFile.bytes(environmentPath(id), limit: Self.maximumEnvironmentSize) else {
            return specification
        }
        var resolved = try JSONDecoder().decode(OCISpecification.self, from: Data(specification))
        for entry in bytes.split(separator: 0) {
            let prefix = entry.prefix { $0 != UInt8(ascii: "=") } + [UInt8(ascii: "=")]
            resolved.process.env.removeAll { $0.utf8.starts(with: prefix) }
            resolved.process.env.append(String(decoding: entry, as: UTF8.self))
        }
        return try resolved.json()
    }

    /// Writes the OCI spec that the wrapper passes to runc.
    func writeSpecification(_ stored: [UInt8], container id: String) async throws {
        try await blocking {
            try Self.write(try resolve(stored, container: id), to: "\(directory)/\(id)/config.json")
        }
    }

    /// A limit on the variables with secrets together, which leaves room for the others (execve(2)).
    private static let maximumEnvironmentSize = 1 << 20

    /// The service's variables that refer to secrets, with their values.
    static func environment(of service: Service, values: [String: [UInt8]]) throws(StellarError) -> [String] {
        var entries: [String] = []
        var size = 0
        for entry in service.process.env where !Secret.references(in: entry).isEmpty {
            let variable = entry.prefix { $0 != "=" }
            // Check the size first: an entry can repeat a large secret thousands of times.
            size += Secret.references(in: entry).reduce(entry.utf8.count) { $0 + (values[$1]?.count ?? 0) }
            guard size < maximumEnvironmentSize else {
                throw StellarError(
                    .failedPrecondition,
                    "variable \(variable): the secrets in the environment exceed 1 MiB"
                )
            }
            let bytes = Secret.expand(entry) {
                Secret.variable(from: values[$0] ?? [], version: service.secretVersions[$0])
            }
            guard !bytes.contains(0), let text = String(validating: bytes, as: UTF8.self) else {
                throw StellarError(
                    .failedPrecondition,
                    "variable \(variable): the secret is not text; mount it as a file"
                )
            }
            entries.append(text)
        }
        guard entries.isEmpty || service.runtime.contains("runc") || service.runtime == RuntimeName.linux else {
            throw StellarError(
                .failedPrecondition,
                "secret:// does not work with runtime \(service.runtime); use secret files"
            )
        }
        return entries
    }

    private func environmentPath(_ id: String) -> String { "\(directory)/\(id)/environ" }

    private static let mountLock = Mutex(())

    /// Creates ``directory``, and mounts a tmpfs there unless the state directory is already on one, as `/run` is.
    private func mountTmpfs() throws {
        try Self.makeDirectory(directory)
        try Self.mountLock.withLock { _ in
            try HostMounts.run {
                let result = CStellar_ensure_tmpfs(directory)
                guard result == 0 else { throw Disk.failure("mount a tmpfs at", directory, -result) }
            }
        }
    }

    private static func makeDirectory(_ path: String) throws(StellarError) {
        guard mkdir(path, 0o700) == 0 || errno == EEXIST else { throw Disk.failure("create", path) }
    }

    private static func write(_ bytes: [UInt8], to path: String, mode: UInt32 = 0o600) throws(StellarError) {
        do { try FileReplacement.replace(path, with: bytes) } catch { throw Disk.failure("write", path, error.code) }
        guard chmod(path, mode) == 0 else { throw Disk.failure("chmod", path) }
    }
}
