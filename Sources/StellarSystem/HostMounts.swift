import CStellarLinux
import Glibc

/// The files and mounts as containerd sees them.
///
/// A service manager can give the daemon mounts of its own, where the system is read-only (systemd.exec(5), `ProtectSystem`).
/// The host's mounts appear there, but none that is made there appears on the host (mount_namespaces(7)).
package enum HostMounts {
    /// Names the host's mount namespace, such as `/proc/1/ns/mnt`.
    private static let variable = "STELLAR_HOST_MOUNTS"
    private static let namespace = getenv(variable).map { String(cString: $0) }

    package static var areSeparate: Bool { namespace != nil }

    /// The host's mount namespace cannot be entered.
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Runs `body` with the host's mounts. Blocking; paths must be absolute.
    package static func run<Value>(_ body: () throws -> Value) throws -> Value {
        guard let namespace else { return try body() }
        return try withoutActuallyEscaping(body) { body in
            var outcome: Result<Value, any Error>?
            var job: () -> Void = { outcome = Result(catching: body) }
            let result = withUnsafeMutablePointer(to: &job) { call($0, in: namespace) }
            guard let outcome else {
                let reason = String(cString: strerror(-result))
                throw Failure(description: "\(variable): cannot enter the mount namespace \(namespace): \(reason)")
            }
            return try outcome.get()
        }
    }

    private static func call(_ job: UnsafeMutablePointer<() -> Void>, in namespace: String) -> Int32 {
        CStellar_with_mounts(namespace, { $0?.assumingMemoryBound(to: (() -> Void).self).pointee() }, job)
    }
}
