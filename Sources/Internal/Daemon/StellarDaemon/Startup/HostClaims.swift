import Glibc
import StellarCore
import StellarRPC
import StellarSystem
import SystemPackage

/// Exclusive locks on the host resources that a daemon uses. The kernel releases them when the process exits.
///
/// A directory is locked with flock(2) on the `lock` file in it. The bridge and the containerd namespace have no such
/// file, so each is locked by binding an abstract Unix socket with its name (unix(7)). Like the bridge, these sockets
/// are scoped to the network namespace.
final class HostClaims {
    private var descriptors: [Int32] = []

    /// - Throws: ``StartError``, which names the resource that is in use and the flag that selects another one.
    init(_ configuration: DaemonConfiguration) throws {
        do {
            try claim(directory: configuration.dataDirectory, "DataDir", flag: "--data-dir")
            try claim(directory: configuration.stateDirectory, "StateDir", flag: "--state-dir")
            try claim(name: "bridge/\(configuration.bridge)", "bridge \(configuration.bridge)", flag: "--bridge")
            try claim(
                name: "containerd/\(configuration.containerdAddress)/\(configuration.namespace)",
                "containerd namespace \(configuration.namespace) at \(configuration.containerdAddress)",
                flag: "--namespace"
            )
        } catch {
            release()
            throw error
        }
    }

    deinit {
        release()
    }

    func release() {
        for descriptor in descriptors { close(descriptor) }
        descriptors = []
    }

    private func claim(directory: String, _ member: String, flag: String) throws {
        do {
            try Disk.makeDirectory(directory)
        } catch {
            throw StartError("\(member): \(error.message); set another one with \(flag)")
        }
        let path = "\(directory)/lock"
        let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else {
            let error = Errno(rawValue: errno)
            // With another directory, a node that has run before would lose its identity and its volumes.
            let advice =
                access(path, F_OK) == 0
                ? "make the disk writable again (for disk errors, see: dmesg)" : "set another one with \(flag)"
            throw StartError("\(member): cannot write \(path): \(error); \(advice)")
        }
        descriptors.append(descriptor)
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            throw StartError(
                "another Stellar daemon is using \(member) \(directory); stop it, or choose another with \(flag)"
            )
        }
    }

    private func claim(name: String, _ thing: String, flag: String) throws {
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw StartError("cannot create a socket: \(Errno(rawValue: errno))") }
        descriptors.append(descriptor)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        let offset = MemoryLayout<sockaddr_un>.size - MemoryLayout.size(ofValue: address.sun_path)
        // Truncate a long name at the front, because its end is what makes it unique.
        let bytes = [0] + Array("stellar/".utf8) + name.utf8.suffix(MemoryLayout.size(ofValue: address.sun_path) - 9)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: bytes) }
        let isBound = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                bind(descriptor, pointer, socklen_t(offset + bytes.count)) == 0
            }
        }
        guard isBound else {
            guard errno == EADDRINUSE else {
                throw StartError("cannot lock \(thing): \(Errno(rawValue: errno))")
            }
            throw StartError("another Stellar daemon is using \(thing); stop it, or choose another with \(flag)")
        }
    }
}
