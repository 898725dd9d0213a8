import StellarRPC
import SwiftProtobuf

extension ContainerRuntime {
    /// Freezes all processes of a container (cgroup freezer). Does nothing if it has none.
    package func freeze(_ id: String) async throws {
        switch try await taskProcess(id)?.status {
        case nil, .stopped, .paused: return
        // containerd cannot pause a task that has not started, but the commands of `sctl run` execute in one.
        case .created: try await ContainerCgroup(namespace: namespace, id: id).setFrozen(true)
        default:
            let request = ContainerdTasksPauseTaskRequest.with { $0.containerID = id }
            do {
                let _: Google_Protobuf_Empty = try await call(TasksMethod.pause, request, naming: "container \"\(id)\"")
            } catch {
                // The process may have exited meanwhile.
                guard try await taskProcess(id)?.status ?? .stopped == .stopped else { throw error }
            }
        }
    }

    /// Undoes ``freeze(_:)``. Does nothing if the container is not frozen.
    package func thaw(_ id: String) async throws {
        switch try await taskProcess(id)?.status {
        case nil, .stopped: return
        case .created: try await ContainerCgroup(namespace: namespace, id: id).setFrozen(false)
        case .running: return
        default: try await resume(id)
        }
    }
}
