import CStellarLinux
import Glibc
import SystemPackage

/// Gives access to the host's mount namespace, which containerd uses.
///
/// A service manager can run the daemon in its own mount namespace with a read-only system (`ProtectSystem` in
/// systemd.exec(5)). Host mounts propagate into that namespace, but not the other way (mount_namespaces(7)).
package enum HostMounts {
    /// The environment variable with the path of the host's mount namespace, such as `/proc/1/ns/mnt`.
    private static let variable = "STELLAR_HOST_MOUNTS"
    private static let namespace = getenv(variable).map { String(cString: $0) }

    package static var areSeparate: Bool { namespace != nil }

    /// The host's mount namespace cannot be entered.
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Runs `body` in the host's mount namespace. This call blocks, and paths must be absolute.
    package static func run<Value>(_ body: () throws -> Value) throws -> Value {
        guard let namespace else { return try body() }
        return try withoutActuallyEscaping(body) { body in
            var outcome: Result<Value, any Error>?
            var job: () -> Void = { outcome = Result(catching: body) }
            let result = withUnsafeMutablePointer(to: &job) { call($0, in: namespace) }
            guard let outcome else {
                let reason = Errno(rawValue: -result).description
                throw Failure(description: "\(variable): cannot enter the mount namespace \(namespace): \(reason)")
            }
            return try outcome.get()
        }
    }

    private static func call(_ job: UnsafeMutablePointer<() -> Void>, in namespace: String) -> Int32 {
        CStellar_with_mounts(namespace, { $0?.assumingMemoryBound(to: (() -> Void).self).pointee() }, job)
    }
}
