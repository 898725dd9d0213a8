import Glibc
import StellarCore

/// The VXLAN device.
extension Overlay {
    /// Returns a device with these settings, and whether this call created it.
    func vxlanDevice(
        _ tunnel: VXLANTunnel,
        hardwareAddress: [UInt8],
        mtu: UInt32,
        in session: inout RouteSession
    ) throws -> (Link, isNew: Bool) {
        if let present = try device(named: vxlanName, in: &session) {
            if present.vxlan == tunnel, present.hardwareAddress == hardwareAddress { return (present, false) }
            try session.delete(present)
        }
        do {
            let new = try session.createVXLAN(vxlanName, tunnel, hardwareAddress: hardwareAddress, mtu: mtu)
            return (new, true)
        } catch let error as SystemCallError where error.number == EEXIST {
            let (id, port) = (tunnel.networkID, tunnel.port)
            let other = try session.links().first { $0.vxlan?.networkID == id && $0.vxlan?.port == port }
            throw StellarError(
                .failedPrecondition,
                "another VXLAN device \(other.map { "(\($0.name)) " } ?? "")already uses ID \(id) on port \(port) "
                    + "(\(error)): remove it, or choose another ID or port on all nodes (VXLANID, VXLANPort)"
            )
        } catch let error as SystemCallError where error.number == EOPNOTSUPP {
            throw StellarError(
                .failedPrecondition,
                "\(error): the kernel has no VXLAN support; load the module "
                    + "(modprobe vxlan), or use the overlay `routes` on all nodes"
            )
        }
    }

    /// Brings the device up, which makes the kernel open its UDP port.
    func setUp(_ device: Link, port: UInt16, in session: inout RouteSession) throws {
        do {
            try session.setUp(device)
        } catch let error as SystemCallError where error.number == EADDRINUSE {
            throw StellarError(
                .failedPrecondition,
                "VXLAN needs UDP port \(port), which is in use by another process or an incompatible VXLAN device "
                    + "(ss -lnup 'sport = :\(port)'; ip -d link show type vxlan): stop it, or choose another port on all "
                    + "nodes (VXLANPort)"
            )
        }
    }
}
