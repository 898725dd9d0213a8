import Logging
import StellarTestKit
import Testing

@testable import StellarRuntime

/// A containerd and a registry for one test.
struct PullFixture {
    let containerd: TestContainerd
    let registry: TestRegistry
    let runtime: ContainerRuntime
    /// For images and files.
    let directory: String

    /// Checks that finished pulls left no lease, partial content or unfinished snapshot.
    func expectNothingLeft(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let leases = try await containerd.ctr("leases", "ls", "-q")
        #expect(leases.isEmpty, "leases: \(leases)", sourceLocation: sourceLocation)
        let active = try await containerd.ctr("content", "active").split(separator: "\n").dropFirst()
        #expect(active.isEmpty, "ingests: \(active)", sourceLocation: sourceLocation)
        let snapshots = try await containerd.ctr("snapshots", "ls")
        #expect(!snapshots.contains("extract-"), "\(snapshots)", sourceLocation: sourceLocation)
    }

    static func with(
        authentication: TestRegistry.Authentication = .none,
        tls: Bool = false,
        _ body: (PullFixture) async throws -> Void
    ) async throws {
        try await TemporaryDirectory.with { directory in
            try await TestRegistry.with(authentication: authentication, tls: tls) { registry in
                try await TestContainerd.with { containerd in
                    let runtime = ContainerRuntime(
                        address: containerd.address,
                        namespace: containerd.namespace,
                        logger: Logger(label: "test")
                    )
                    let setting = PullFixture(
                        containerd: containerd,
                        registry: registry,
                        runtime: runtime,
                        directory: directory
                    )
                    do {
                        try await body(setting)
                    } catch {
                        await runtime.close()
                        throw error
                    }
                    await runtime.close()
                }
            }
        }
    }
}
