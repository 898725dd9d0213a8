import FoundationEssentials
import StellarCore
import StellarRPC
import SwiftProtobuf

extension ContainerRuntime {
    /// Returns the namespace's containers with their tasks, sorted by ID.
    ///
    /// - Parameter filters: containerd filters, such as `labels.team==web`. A container must
    ///   match at least one. An empty list matches all containers.
    /// - Throws: `StellarError`; `invalidArgument` for a filter that containerd cannot parse.
    public func containers(filters: [String] = []) async throws -> [ContainerInfo] {
        async let list = containerRecords(filters: filters)
        let processes = try await taskProcesses()
        return try await list.map { ContainerInfo($0, task: processes[$0.id]) }.sorted { $0.id < $1.id }
    }

    /// Returns the image of each container. Unlike ``containers(filters:)``, it does not make containerd call every shim.
    package func containerImages() async throws -> [String] { try await containerRecords(filters: []).map(\.image) }

    private func containerRecords(filters: [String]) async throws -> [ContainerdContainersContainer] {
        var request = ContainerdContainersListContainersRequest()
        request.filters = filters
        return try await call(ContainersMethod.list, request, naming: "containers").containers
    }

    /// Throws unless containerd responds and can look up a container in its database.
    package func checkConnection() async throws {
        _ = try await ifPresent { try await self.record("stellar-connection-check") }
    }

    /// Returns a container with its task, or nil if it does not exist.
    public func container(_ id: String) async throws -> ContainerInfo? {
        async let process = taskProcess(id)
        guard let record = try await ifPresent({ try await self.record(id) }) else { return nil }
        return ContainerInfo(record, task: try await process)
    }

    /// Sets labels and extensions on a container, which may be running. Others are left unchanged.
    package func update(
        _ id: String,
        labels: [String: String],
        removing removed: Set<String>,
        extensions: [String: ContainerInfo.Document]
    ) async throws {
        var request = ContainerdContainersUpdateContainerRequest()
        request.container = try await record(id)
        request.container.labels = request.container.labels.filter { !removed.contains($0.key) }.merging(labels) { $1 }
        request.container.extensions.merge(extensions.mapValues(\.any)) { $1 }
        request.updateMask.paths = ["labels", "extensions"]
        try await call(ContainersMethod.update, request, naming: "container \"\(id)\"")
    }

    /// Returns a container's containerd record.
    ///
    /// - Throws: `StellarError` `notFound` if the container does not exist.
    func record(_ id: String) async throws -> ContainerdContainersContainer {
        var request = ContainerdContainersGetContainerRequest()
        request.id = id
        return try await call(ContainersMethod.get, request, naming: "container \"\(id)\"").container
    }
}

extension ContainerInfo {
    init(_ record: ContainerdContainersContainer, task: ContainerdTaskProcess?) {
        self.init(
            id: record.id,
            image: record.image,
            labels: record.labels,
            specification: Document(record.spec),
            snapshotter: record.snapshotter,
            snapshotKey: record.snapshotKey,
            runtime: record.runtime.name,
            extensions: record.extensions.mapValues(Document.init),
            created: record.createdAt.date,
            task: task.map(Task.init)
        )
    }
}

extension ContainerInfo.Document {
    init(_ any: Google_Protobuf_Any) {
        self.init(typeURL: any.typeURL, value: Array(any.value))
    }

    var any: Google_Protobuf_Any {
        var any = Google_Protobuf_Any()
        any.typeURL = typeURL
        any.value = Data(value)
        return any
    }
}

extension ContainerInfo.Task {
    init(_ process: ContainerdTaskProcess) {
        let status: Status =
            switch process.status {
            case .created: .created
            case .running: .running
            case .stopped: .stopped
            case .paused, .pausing: .paused
            case .unknown, .UNRECOGNIZED: .unknown
            }
        self.init(
            pid: status == .stopped ? 0 : process.pid,
            status: status,
            exit: status == .stopped
                ? ExitStatus(code: process.exitStatus, exitedAt: process.exitedAt.date) : nil
        )
    }
}
