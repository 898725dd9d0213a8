import StellarCore
import StellarSystem
import Synchronization

/// Limits the servers to which a registry can send the node, with a redirect or as its token server.
///
/// Anyone can run a registry, so a public one leads only to public addresses. A registry in a private network may have its other
/// servers there too, unless it is a container: that could belong to the image that is being pulled.
final class ReferralPolicy: Sendable {
    private let containerNetwork: IPv4Subnet?
    private let isRegistryPrivate = Atomic(false)

    init(containerNetwork: IPv4Subnet?) { self.containerNetwork = containerNetwork }

    /// The check for ``HTTPRequest/allowsAddress``.
    ///
    /// - Parameter isHome: Whether the request goes to the endpoint itself.
    func check(for endpoint: RegistryEndpoint, isHome: Bool) -> (@Sendable (String) -> Bool)? {
        guard !endpoint.isConfigured else { return nil }
        return { [self] address in
            let scope = AddressScope(of: address)
            let plain = IPv4Address(String(address.trimmingPrefix("::ffff:")))
            let isContainer = plain.map { containerNetwork?.contains($0) == true } ?? false
            guard isHome else {
                return scope == .internet
                    || scope == .privateNetwork && !isContainer && isRegistryPrivate.load(ordering: .relaxed)
            }
            if scope != .internet, !isContainer { isRegistryPrivate.store(true, ordering: .relaxed) }
            return true
        }
    }
}
