public import Logging
import StellarCore
package import StellarRPC
import StellarSystem
import SwiftProtobuf
import Synchronization

/// A client for the containers, tasks and images of one containerd namespace.
///
/// All calls share one connection, which opens on first use and reopens if containerd restarts. Call ``close()`` when you
/// are done.
///
/// Methods throw `StellarError`, or `CancellationError` if the task is cancelled. The code is `unavailable` if containerd
/// is unreachable or the runtime is closed.
public final class ContainerRuntime: Sendable {
    /// The path of containerd's socket.
    public let address: String
    /// The containerd namespace for all operations.
    public let namespace: String

    package let client: RPCClient
    package let logger: Logger
    /// Provides secrets to containers, or nil if secrets are not supported.
    package let secrets: ContainerSecrets?
    /// nil if volumes are not supported.
    let volumeMounter: (any VolumeMounter)?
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
    /// Per-container lock, held while checking that an ID is free and creating the container.
    let creating = KeyedLock<String>()
    let lifetime = RuntimeLifetime()
    let storedImages = StoredImageCache()
    /// containerd's version, cached while an event subscription is open.
    let subscribedVersion = Mutex<RuntimeVersion?>(nil)

    /// Creates a runtime. It connects on the first call.
    ///
    /// - Parameters:
    ///   - address: The Unix socket's path, such as `/run/containerd/containerd.sock`, with or without `unix://`.
    ///   - namespace: The containerd namespace, which containerd creates on first use. It follows the rules of
    ///     ``ContainerSpecification/id``. The runtime can change everything in it, so avoid those of Stellar (`default`),
    ///     Docker (`moby`) and Kubernetes (`k8s.io`).
    ///   - logger: Receives diagnostic messages.
    public convenience init(
        address: String = "/run/containerd/containerd.sock",
        namespace: String = "embedded",
        logger: Logger = Logger(label: "stellar.runtime")
    ) {
        self.init(address: address, namespace: namespace, host: .current(), logger: logger)
    }

    /// Creates a runtime with secrets and volumes, or for a containerd whose host differs from this process's view.
    package init(
        address: String,
        namespace: String,
        host: HostFacts,
        secrets: ContainerSecrets? = nil,
        volumes: (any VolumeMounter)? = nil,
        logger: Logger
    ) {
        let address = address.hasPrefix("unix://") ? String(address.dropFirst(7)) : address
        self.address = address
        self.namespace = namespace
        self.secrets = secrets
        volumeMounter = volumes
        self.logger = logger
        client = RPCClient(address: .unix(path: address), logger: logger)
        self.host = host
    }

    /// Returns containerd's version. The result is cached while ``events()`` is being read, because replacing
    /// containerd would end that stream.
    public func version() async throws -> RuntimeVersion {
        if let known = subscribedVersion.withLock({ $0 }) { return known }
        return try await requestVersion()
    }

    func requestVersion() async throws -> RuntimeVersion {
        let response = try await call(VersionMethod.version, .init(), timeout: Self.quickTimeout, naming: "containerd")
        return RuntimeVersion(version: response.version, revision: response.revision)
    }

    /// Closes the connection. Containers keep running. Safe to repeat.
    ///
    /// Event sequences end, and calls to ``wait(_:timeout:)`` fail. Let ``run(_:output:)`` and commands finish first, or
    /// cancel them, because they need the connection to clean up.
    public func close() async {
        lifetime.end()
        await client.close()
        await http.shutdown()
    }
}
