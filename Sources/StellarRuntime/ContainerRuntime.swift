package import Logging
import StellarCore
package import StellarRPC
import StellarSystem
import SwiftProtobuf
import Synchronization

/// A client for the containers, tasks and images of one containerd namespace.
///
/// All calls share one connection, which opens on first use and reopens if containerd restarts. Every operation is safe
/// to repeat after a crash: creating an object that exists, or deleting one that does not, is not an error.
///
/// Methods throw `StellarError` with the underlying gRPC code and a user-facing message.
package final class ContainerRuntime: Sendable {
    /// The path of containerd's socket.
    package let address: String
    /// The containerd namespace for all operations.
    package let namespace: String

    package let client: RPCClient
    package let logger: Logger
    /// Provides secrets to containers, or nil if secrets are not supported.
    package let secrets: ContainerSecrets?
    let prepared = PreparedSnapshots()
    let host: HostFacts

    /// The HTTP client for registries.
    let http = CurlClient()
    let unresponsiveMirrors = UnresponsiveMirrors()
    /// The leases of this runtime's pulls in progress.
    let activeLeases = Mutex<Set<String>>([])
    /// Per-layer lock, held while unpacking.
    let unpacking = KeyedLock<String>()
    /// Per-blob lock, held while writing to the content store.
    let writing = KeyedLock<String>()
    /// Per-container lock; see ``holdingCommands(in:_:)``.
    let commandStarts = KeyedLock<String>()
    let storedImages = StoredImageCache()
    /// containerd's version, cached while an event subscription is open.
    let subscribedVersion = Mutex<RuntimeVersion?>(nil)

    /// Creates a runtime. It connects on the first call.
    ///
    /// - Parameters:
    ///   - address: The Unix socket's path, such as `/run/containerd/containerd.sock`, with or without `unix://`.
    ///   - namespace: The containerd namespace, which containerd creates on first use.
    package convenience init(address: String, namespace: String, secrets: ContainerSecrets? = nil, logger: Logger) {
        self.init(address: address, namespace: namespace, host: .current(), secrets: secrets, logger: logger)
    }

    /// Creates a runtime with explicit host properties, for a containerd whose host differs from this process's view.
    package init(address: String, namespace: String, host: HostFacts, secrets: ContainerSecrets? = nil, logger: Logger)
    {
        let address = address.hasPrefix("unix://") ? String(address.dropFirst(7)) : address
        self.address = address
        self.namespace = namespace
        self.secrets = secrets
        self.logger = logger
        client = RPCClient(address: .unix(path: address), logger: logger)
        self.host = host
    }

    /// Returns containerd's version. The result is cached while ``events()`` is being read, because replacing
    /// containerd would end that stream.
    package func version() async throws -> RuntimeVersion {
        if let known = subscribedVersion.withLock({ $0 }) { return known }
        return try await requestVersion()
    }

    func requestVersion() async throws -> RuntimeVersion {
        let response: ContainerdVersionVersionResponse = try await call(
            .version,
            Google_Protobuf_Empty(),
            timeout: Self.quickTimeout,
            naming: "containerd"
        )
        return RuntimeVersion(version: response.version, revision: response.revision)
    }

    /// Closes the connection after the calls in progress finish.
    package func close() async {
        await client.close()
        await http.shutdown()
    }
}
