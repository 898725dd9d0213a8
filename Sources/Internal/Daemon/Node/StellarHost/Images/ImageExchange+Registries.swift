import StellarCore
import StellarPeers
import StellarPlanning
import StellarRuntime
package import StellarState
import StellarSystem

extension ImageExchange {
    /// Keeps a login without the admin role from sending the nodes to a private address of its choice.
    ///
    /// - Throws: `StellarError` if an image's registry has such an address, unless an admin has logged in to it, has configured
    ///   it or runs an app from it.
    package func checkRegistries(of images: [String], for requester: Requester) async throws {
        guard !requester.isAdmin else { return }
        let used = cache.current.apps.values.flatMap(\.release.app.services).compactMap {
            ImageReference($0.image)?.domain
        }
        let logins = cluster.store.keys(in: Tables.registryLogins).compactMap(\.pathParts.first)
        let named = images.compactMap { ImageReference($0) }.filter { !$0.isPushed }.map(\.domain)
        for domain in Set(named).subtracting(used + logins + [ImageReference.defaultDomain]).sorted() {
            let file = try? RegistryFiles.hostsFile(
                for: domain,
                directories: registry.hostsDirectories,
                usesDefault: false
            )
            guard file == nil, let host = URLParts("https://\(domain)")?.host.filter({ $0 != "[" && $0 != "]" }) else {
                continue
            }
            var addresses = await HostResolver.addresses(of: host, includesIPv6: true, clock: cluster.clock)
            // libcurl does not ask the resolver for these names.
            if Loopback.contains(host) || host.hasSuffix(".localhost") { addresses.insert("127.0.0.1") }
            guard !addresses.isEmpty || !OutboundProxy.environment.isEmpty else {
                throw StellarError(
                    .unavailable,
                    "registry \(domain) cannot be resolved; check the name and the node's DNS"
                )
            }
            guard let address = addresses.sorted().first(where: { AddressScope(of: $0) != .internet }) else { continue }
            try requester.requireAdmin(
                because: "no app uses the registry \(domain) yet, and its address \(address) is not public"
            )
        }
    }
}
