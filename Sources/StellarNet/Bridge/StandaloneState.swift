import Glibc
import StellarCore
import StellarSystem

/// The state directory of a network without a daemon. All methods block.
///
/// A file records the bridge and the subnet, so that a later process can continue with the network or remove it, and so that
/// another program's bridge is never changed.
struct StandaloneState: Sendable {
    var directory: String
    var bridge: Bridge

    private var file: String { "\(directory)/network" }
    private var identity: String { "\(bridge.name) \(bridge.subnet)" }

    /// Whether the network has been created. Throws if the directory belongs to a different network.
    func exists() throws -> Bool {
        do {
            let recorded = try FileSystem.read(file)
            if recorded == identity { return true }
            throw StellarError(
                .failedPrecondition,
                "\(directory) belongs to the network \(recorded); tear that down, or choose another bridge and directory"
            )
        } catch let error as SystemCallError where error.number == ENOENT {
            return false
        }
    }

    /// Records the network, unless its bridge name, subnet or directory is in use.
    func create(in session: inout RouteSession) throws {
        if try exists() { return }
        guard try session.link(named: bridge.name) == nil else {
            throw StellarError(.alreadyExists, "interface \(bridge.name) already exists; choose another bridge name")
        }
        if let used = try session.addresses().first(where: { $0.subnet?.overlaps(bridge.subnet) == true }) {
            throw StellarError(.alreadyExists, "\(bridge.subnet) overlaps the host's \(used); choose another subnet")
        }
        guard try Disk.names(in: directory).allSatisfy({ $0 == "network.new" }) else {
            throw StellarError(.alreadyExists, "\(directory) is not empty; choose another state directory")
        }
        try Disk.makeDirectory(directory, mode: 0o711)
        try FileReplacement.replace(file, with: Array(identity.utf8))
    }

    /// Removes the leases of `host-local`, the record, and the directory if nothing else is in it.
    func remove() throws {
        try Disk.removeDirectory("\(directory)/\(CNIConfiguration.networkName)")
        try FileSystem.remove(file)
        rmdir(directory)
    }
}
