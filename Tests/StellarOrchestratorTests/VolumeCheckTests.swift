import StellarCore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarOrchestrator
@testable import StellarPlanning

/// Tests the checks that keep a deploy from separating a service from its data.
struct VolumeCheckTests {
    private func desired(_ app: App) throws -> DesiredApp {
        let assignment = try Placement.assign(app, to: ["n1", "n2", "n3"].map { Node(id: $0) })
        return DesiredApp(app: app, assignment: assignment, createdAt: 1)
    }

    @Test func aHostPathIsNotSplitSilently() throws {
        var spec = App(name: "demo", services: [.sample("b"), .sample("c")])
        for (index, name) in ["v", "w"].enumerated() {
            spec.services[index].volumes = [Volume(name: name, destination: "/v", scope: .app)]
        }
        var before = try desired(spec)
        for (name, node) in [("v", "x"), ("w", "y")] {
            let volume = VolumeID(app: "demo", name: name)
            before.volumes.add([VolumeClaim(volume: volume, id: name, epoch: 0, generation: 0, node: node)])
        }
        before.followVolumes()
        var after = before
        for index in 0..<2 { after.app.services[index].mounts = [Mount(source: "/srv", destination: "/srv")] }
        let error = #expect(throws: AppError.self) {
            try after.checkVolumesAreTogether(before.volumes, previous: before)
        }
        #expect(error?.message.contains("sctl volumes move") == true)
        #expect(after.bindMountNotes.last?.contains("b and c run on different nodes") == true)
    }

    @Test(arguments: [false, true]) func aDirectoryInPlaceOfAFileGetsNoRenameAdvice(wasRemoved: Bool) throws {
        func mounting(_ name: String, subpath: String) throws -> DesiredApp {
            var volume = Volume(name: name, destination: "/app.db", scope: .app)
            volume.source = "./app.db"
            volume.subpath = subpath
            var web = Service.sample("web")
            web.volumes = [volume]
            return try desired(App(name: "shop", services: [web]))
        }
        let before = try mounting("file-app-db", subpath: "app.db")
        let after = try mounting("dir-app-db", subpath: "")
        let volume = VolumeID(app: "shop", name: "file-app-db")
        let catalog = VolumeCatalog([VolumeClaim(volume: volume, id: "v", epoch: 0, generation: 1, node: "n1")])
        let error = #expect(throws: AppError.self) {
            try after.checkKeepsData(of: wasRemoved ? nil : before, catalog: catalog)
        }
        #expect(error?.message.hasPrefix("./app.db is a directory here, but a file") == true)
    }
}
