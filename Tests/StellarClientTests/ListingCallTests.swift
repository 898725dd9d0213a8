import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarClient

@Suite(.timeLimit(.minutes(5))) struct ListingCallTests {
    /// The daemon responds only once it has the requests for all names.
    @Test func theCallsForSeveralNamesOverlap() async throws {
        let names = ["c", "a", "b"]
        let method = StellarMethods.Jobs.list
        try await ScriptedDaemon.with { daemon in
            let handler = RPCMethodHandler.unary(method.name) { (request: JobsListRequest, _) -> JobsListResponse in
                daemon.note(method, request)
                while daemon.requests.count < names.count { try await Task.sleep(for: .milliseconds(1)) }
                return .with { $0.jobs = [.with { $0.name = "\(request.name).job" }] }
            }
            return [(method, handler)]
        } _: { address, _ in
            let jobs = try await ClusterClient.withClient(to: .address(address)) { try await $0.listJobs(names) }
            #expect(jobs.items.map(\.name) == ["c.job", "a.job", "b.job"])
        }
    }

    @Test func volumesAndAppsInTheResponseNeedNoFurtherCall() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Volumes.list) { (_: VolumeListRequest) in
                    VolumeListResponse.with { $0.volumes = ["a.data", "b.data"].map { id in .with { $0.id = id } } }
                }
            ]
        } _: { address, daemon in
            _ = try await ClusterClient.withClient(to: .address(address)) {
                try await $0.listVolumes(["a.data", "b", "b.web"], VolumeListRequest())
            }
            #expect(daemon.requests == [#"List: names: "a.data" names: "b" names: "b.web""#, #"List: names: "b.web""#])
        }
    }
}
