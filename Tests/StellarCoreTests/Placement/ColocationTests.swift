import StellarCore
import Testing

@Suite struct ColocationTests {
    private static func service(_ name: String, shared: [String] = [], own: [String] = []) -> Service {
        var service = Service(name: name, image: "example.com/app:1")
        service.volumes =
            shared.map { Volume(name: $0, destination: "/\($0)") }
            + own.map { Volume(name: $0, destination: "/\($0)", scope: .replica) }
        return service
    }

    /// `a` is tied to `c` only through `b`. The volume of each replica of `apart` has the name of a shared one.
    let app = App(
        name: "shop",
        services: [
            service("c", shared: ["y"], own: ["cache"]), service("apart", own: ["x"]), service("a", shared: ["x"]),
            service("plain"), service("b", shared: ["x", "y"]),
        ]
    )

    private func replica(_ service: String, _ number: Int = 0) -> ContainerID {
        ContainerID(app: "shop", service: service, replica: number)
    }

    @Test func sharedVolumesTieServicesThroughEachOther() {
        let groups = app.services.map { app.servicesSharingNode(with: $0).map(\.name) }
        #expect(app.services.map { app.servicesSharingNodes[$0.name]?.map(\.name) } == groups)
        #expect(groups == [["c", "a", "b"], [], ["c", "a", "b"], [], ["c", "a", "b"]])
    }

    @Test func aReplicaIsTiedToTheVolumesOfItsGroupOrElseToItsOwn() {
        let group = [
            VolumeID(app: "shop", name: "x"), VolumeID(app: "shop", name: "y"),
            VolumeID(replica: replica("c", 3), name: "cache"),
        ]
        let apart = [0, 1].map { VolumeID(replica: replica("apart", $0), name: "x") }
        let unused = [
            VolumeID(app: "blog", name: "x"), VolumeID(app: "shop", name: "cache"),
            VolumeID(replica: replica("a"), name: "x"),
        ]
        let all = group + apart + unused
        #expect(app.volumes(tiedTo: replica("a"), among: all) == group)
        #expect(app.volumes(tiedTo: replica("apart", 1), among: all) == [apart[1]])
        #expect(app.volumes(tiedTo: replica("plain"), among: all).isEmpty)
        #expect(unused.flatMap { app.services(using: $0) }.isEmpty)
    }
}
