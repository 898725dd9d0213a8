import StellarAPI
import SwiftProtobuf

/// The builder's program and the platform of most nodes. Both are looked up in the background.
struct BuildTarget: Sendable {
    private let lookup: Task<(tool: ImageTool, platform: String), any Error>

    init(for builder: LocalBuilder, client: ClusterClient) {
        lookup = Task {
            async let platforms = client.query { try await $0.images.platforms().platforms }
            return try await (ImageTool.forBuilding(builder.program), platforms.first ?? "")
        }
    }

    /// Waits for the lookup. Cancelling the task cancels it.
    func value() async throws -> (tool: ImageTool, platform: String) {
        try await withTaskCancellationHandler {
            try await lookup.value
        } onCancel: {
            lookup.cancel()
        }
    }
}
