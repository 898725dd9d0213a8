import FoundationEssentials
import StellarCore
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarRuntime

/// An image must not get the files of another app or program by naming their digests.
@Suite(.requires(.root, .containerd, .registry), .serialized, .timeLimit(.minutes(10)))
struct ForgedImageTests {
    /// containerd shares blobs between its namespaces, such as Stellar's and Docker's.
    @Test func aRegistryMustHaveALayerThatAnotherProgramHolds() async throws {
        try await PullFixture.with { setting in
            var builder = ImageBuilder(layers: [[.init("file", .text("private"))]])
            builder.command = ["/x"]
            let built = try await builder.build(in: setting.directory)
            let name = try await built.push(to: setting.registry, "claim")
            let layer = built.layout.path(of: built.layers[0])
            let hash = "\(built.layers[0])".dropFirst("sha256:".count)
            let served = "\(setting.registry.storage)/docker/registry/v2/blobs/sha256/\(hash.prefix(2))/\(hash)/data"
            let forge = """
                ctr -a \(setting.containerd.address) -n moby content ingest --expected-digest sha256:\(hash) layer < \(layer)
                head -c $(stat -c %s \(layer)) /dev/zero > \(served)
                """
            try await ChildProcess.check("sh", ["-ec", forge])
            // The first attempt must not leave the layer for the second.
            for _ in 1...2 {
                let error = await #expect(throws: StellarError.self) { try await setting.runtime.pull(name) }
                #expect(error?.message.contains("is corrupt") == true, "\(String(describing: error))")
            }
            try await ChildProcess.check("cp", [layer, served])
            try await setting.runtime.pull(name)
            try await setting.expectNothingLeft()
        }
    }

    @Test func aForgedChainIDDoesNotGiveAnotherAppsFiles() async throws {
        try await PullFixture.with { setting in
            let victim = try await ImageBuilder(layers: ["a", "b"].map { [.init($0, .random(100))] })
                .build(in: "\(setting.directory)/victim")
            _ = try await setting.runtime.loadImage(from: victim.layout.directory, as: "bank.pushed.stellar/web:1")
            let layout = OCILayout(directory: "\(setting.directory)/forged")
            try layout.create()
            try TemporaryDirectory.write(victim.diffIDs.joined(separator: " ").utf8, to: "\(setting.directory)/text")
            let layer = try await layout.add(
                file: "\(setting.directory)/text",
                mediaType: "application/vnd.oci.image.layer.v1.tar"
            )
            try layout.writeIndex(await manifest(of: layer, diffID: layer.digest, in: layout))
            let error = await #expect(throws: StellarError.self) {
                try await setting.runtime.loadImage(from: layout.directory, as: "shop.pushed.stellar/web:1")
            }
            #expect(error?.message.contains("is not a complete tar archive") == true, "\(String(describing: error))")
        }
    }

    private func manifest(
        of layer: OCILayout.Descriptor,
        diffID: String,
        in layout: OCILayout
    ) async throws -> OCILayout.Descriptor {
        let configuration = try await layout.add(
            [
                "os": "linux", "architecture": .string(Platform.current.architecture),
                "rootfs": ["type": "layers", "diff_ids": [.string(diffID)]],
            ],
            mediaType: "application/vnd.oci.image.config.v1+json"
        )
        return try await layout.add(
            ["schemaVersion": 2, "config": configuration.json, "layers": [layer.json]],
            mediaType: "application/vnd.oci.image.manifest.v1+json"
        )
    }

    @Test(arguments: [MediaType.ociIndex, MediaType.ociManifest])
    func anUnverifiedPlatformDoesNotGiveAnotherAppsImage(declaredType: String) async throws {
        try await PullFixture.with { setting in
            let runtime = setting.runtime
            var builder = ImageBuilder(layers: [[.init("file", .random(100))]])
            builder.platforms = [ImageBuilder.platform]
            let victim = try await builder.build(in: "\(setting.directory)/victim")
            let honest = try await runtime.loadImage(from: victim.layout.directory, as: "bank.pushed.stellar/web:1")
            try await expectNotNil(runtime.image(honest.name))

            builder.platforms = ["linux/s390x"]
            let own = try await builder.build(in: "\(setting.directory)/own")
            let index = try await own.layout.add(
                [
                    "schemaVersion": 2, "mediaType": .string(MediaType.ociIndex),
                    "manifests": [own.manifests[0].json, victim.manifests[0].json],
                ],
                mediaType: declaredType
            )
            try own.layout.writeIndex(index)
            let forged = try await runtime.loadImage(
                from: own.layout.directory,
                as: "shop.pushed.stellar/web:1",
                options: PullOptions(platforms: [Platform(os: "linux", architecture: "s390x")])
            )
            try await expectNil(runtime.image(forged.name))
            let saved = try #require(try await runtime.blobs(ofImage: forged.name)).map(\.digest.description)
            #expect(saved.contains(own.layers[0]) && !saved.contains(victim.layers[0]))
        }
    }
}
