import StellarAPI
import SwiftProtobuf
import Testing

@testable import StellarDaemon

struct ImageCopiesTests {
    private func image(_ name: String, on nodes: String...) -> ImagesImage {
        .with { ($0.name, $0.digest, $0.nodes) = (name, "sha256:1", nodes) }
    }

    @Test func aPushedImageIsLostOnlyWithItsLastCopy() {
        let name = "shop.pushed.stellar/web:1"
        let everywhere = image(name, on: "a", "b")
        #expect([everywhere].onlyCopies(among: [everywhere]) == ["sha256:1"])
        #expect([image(name, on: "a")].onlyCopies(among: [everywhere]) == [])
        #expect([everywhere].onlyCopies(among: [everywhere, image("till.pushed.stellar/web:1", on: "a")]) == [])
        // Its nodes are offline.
        #expect([image(name)].onlyCopies(among: [image(name)]) == ["sha256:1"])
    }

    @Test func anImageFromARegistryIsNeverLost() {
        let pulled = image("docker.io/library/redis:7", on: "a")
        #expect([pulled].onlyCopies(among: [pulled]) == [])
    }
}
