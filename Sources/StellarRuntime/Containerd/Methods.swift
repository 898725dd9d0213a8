import StellarRPC
import SwiftProtobuf

/// A unary method of containerd's API, with the types of its messages.
struct ContainerdMethod<Request: Message, Response: Message> {
    let method: RPCMethod

    init(_ service: String, _ name: String) { method = RPCMethod(service, name) }
}

enum VersionMethod {
    private static let service = "containerd.services.version.v1.Version"
    static let version: ContainerdMethod<Google_Protobuf_Empty, ContainerdVersionVersionResponse> =
        .init(service, "Version")
}

enum IntrospectionMethod {
    private static let service = "containerd.services.introspection.v1.Introspection"
    static let plugins:
        ContainerdMethod<ContainerdIntrospectionPluginsRequest, ContainerdIntrospectionPluginsResponse> =
            .init(service, "Plugins")
}

enum LeasesMethod {
    private static let service = "containerd.services.leases.v1.Leases"
    static let addResource: ContainerdMethod<ContainerdLeasesAddResourceRequest, Google_Protobuf_Empty> =
        .init(service, "AddResource")
    static let create: ContainerdMethod<ContainerdLeasesCreateRequest, ContainerdLeasesCreateResponse> =
        .init(service, "Create")
    static let delete: ContainerdMethod<ContainerdLeasesDeleteRequest, Google_Protobuf_Empty> = .init(service, "Delete")
    static let list: ContainerdMethod<ContainerdLeasesListRequest, ContainerdLeasesListResponse> =
        .init(service, "List")
}

enum ContentMethod {
    private static let service = "containerd.services.content.v1.Content"
    static let abort: ContainerdMethod<ContainerdContentAbortRequest, Google_Protobuf_Empty> = .init(service, "Abort")
    static let info: ContainerdMethod<ContainerdContentInfoRequest, ContainerdContentInfoResponse> =
        .init(service, "Info")
    static let status: ContainerdMethod<ContainerdContentStatusRequest, ContainerdContentStatusResponse> =
        .init(service, "Status")
    static let update: ContainerdMethod<ContainerdContentUpdateRequest, ContainerdContentUpdateResponse> =
        .init(service, "Update")
    static let read = RPCMethod(service, "Read")
    static let write = RPCMethod(service, "Write")
}

enum ImagesMethod {
    private static let service = "containerd.services.images.v1.Images"
    static let create: ContainerdMethod<ContainerdImagesCreateImageRequest, ContainerdImagesCreateImageResponse> =
        .init(service, "Create")
    static let delete: ContainerdMethod<ContainerdImagesDeleteImageRequest, Google_Protobuf_Empty> =
        .init(service, "Delete")
    static let get: ContainerdMethod<ContainerdImagesGetImageRequest, ContainerdImagesGetImageResponse> =
        .init(service, "Get")
    static let list: ContainerdMethod<ContainerdImagesListImagesRequest, ContainerdImagesListImagesResponse> =
        .init(service, "List")
    static let update: ContainerdMethod<ContainerdImagesUpdateImageRequest, ContainerdImagesUpdateImageResponse> =
        .init(service, "Update")
}

enum SnapshotsMethod {
    private static let service = "containerd.services.snapshots.v1.Snapshots"
    static let commit: ContainerdMethod<ContainerdSnapshotsCommitSnapshotRequest, Google_Protobuf_Empty> =
        .init(service, "Commit")
    static let mounts: ContainerdMethod<ContainerdSnapshotsMountsRequest, ContainerdSnapshotsMountsResponse> =
        .init(service, "Mounts")
    static let prepare:
        ContainerdMethod<ContainerdSnapshotsPrepareSnapshotRequest, ContainerdSnapshotsPrepareSnapshotResponse> =
            .init(service, "Prepare")
    static let remove: ContainerdMethod<ContainerdSnapshotsRemoveSnapshotRequest, Google_Protobuf_Empty> =
        .init(service, "Remove")
    static let stat: ContainerdMethod<ContainerdSnapshotsStatSnapshotRequest, ContainerdSnapshotsStatSnapshotResponse> =
        .init(service, "Stat")
    static let usage: ContainerdMethod<ContainerdSnapshotsUsageRequest, ContainerdSnapshotsUsageResponse> =
        .init(service, "Usage")
    static let list = RPCMethod(service, "List")
}

enum DiffMethod {
    private static let service = "containerd.services.diff.v1.Diff"
    static let apply: ContainerdMethod<ContainerdDiffApplyRequest, ContainerdDiffApplyResponse> =
        .init(service, "Apply")
}

enum ContainersMethod {
    private static let service = "containerd.services.containers.v1.Containers"
    static let create:
        ContainerdMethod<ContainerdContainersCreateContainerRequest, ContainerdContainersCreateContainerResponse> =
            .init(service, "Create")
    static let delete: ContainerdMethod<ContainerdContainersDeleteContainerRequest, Google_Protobuf_Empty> =
        .init(service, "Delete")
    static let get:
        ContainerdMethod<ContainerdContainersGetContainerRequest, ContainerdContainersGetContainerResponse> =
            .init(service, "Get")
    static let list:
        ContainerdMethod<ContainerdContainersListContainersRequest, ContainerdContainersListContainersResponse> =
            .init(service, "List")
    static let update:
        ContainerdMethod<ContainerdContainersUpdateContainerRequest, ContainerdContainersUpdateContainerResponse> =
            .init(service, "Update")
}

enum TasksMethod {
    private static let service = "containerd.services.tasks.v1.Tasks"
    static let closeIO: ContainerdMethod<ContainerdTasksCloseIORequest, Google_Protobuf_Empty> =
        .init(service, "CloseIO")
    static let create: ContainerdMethod<ContainerdTasksCreateTaskRequest, ContainerdTasksCreateTaskResponse> =
        .init(service, "Create")
    static let delete: ContainerdMethod<ContainerdTasksDeleteTaskRequest, ContainerdTasksDeleteResponse> =
        .init(service, "Delete")
    static let deleteProcess: ContainerdMethod<ContainerdTasksDeleteProcessRequest, ContainerdTasksDeleteResponse> =
        .init(service, "DeleteProcess")
    static let exec: ContainerdMethod<ContainerdTasksExecProcessRequest, Google_Protobuf_Empty> = .init(service, "Exec")
    static let get: ContainerdMethod<ContainerdTasksGetRequest, ContainerdTasksGetResponse> = .init(service, "Get")
    static let kill: ContainerdMethod<ContainerdTasksKillRequest, Google_Protobuf_Empty> = .init(service, "Kill")
    static let list: ContainerdMethod<ContainerdTasksListTasksRequest, ContainerdTasksListTasksResponse> =
        .init(service, "List")
    static let listPids: ContainerdMethod<ContainerdTasksListPidsRequest, ContainerdTasksListPidsResponse> =
        .init(service, "ListPids")
    static let resizePty: ContainerdMethod<ContainerdTasksResizePtyRequest, Google_Protobuf_Empty> =
        .init(service, "ResizePty")
    static let resume: ContainerdMethod<ContainerdTasksResumeTaskRequest, Google_Protobuf_Empty> =
        .init(service, "Resume")
    static let start: ContainerdMethod<ContainerdTasksStartRequest, ContainerdTasksStartResponse> =
        .init(service, "Start")
    static let wait: ContainerdMethod<ContainerdTasksWaitRequest, ContainerdTasksWaitResponse> = .init(service, "Wait")
}

enum EventsMethod {
    private static let service = "containerd.services.events.v1.Events"
    static let publish: ContainerdMethod<ContainerdEventsPublishRequest, Google_Protobuf_Empty> =
        .init(service, "Publish")
    static let subscribe = RPCMethod(service, "Subscribe")
}
