import Testing

@testable import StellarRuntime

struct LayerDeltasTests {
    private func layer(_ size: Int64, _ compression: String = "") -> Descriptor {
        Descriptor(mediaType: MediaType.ociLayer + compression, digest: .sha256(Array("\(size)".utf8)), size: size)
    }

    @Test func aNewNameBuildsOnTheMostSimilarImage() {
        let new = [layer(1), layer(2), layer(3)]
        let images = [
            [layer(9)], [layer(1), layer(8)], [layer(1), layer(2), layer(7)], [layer(1), layer(2), layer(6)],
        ]
        #expect(LayerDeltas.image(mostLike: new, among: images) == images[2])
        #expect(LayerDeltas.image(mostLike: new, among: [images[0]]) == nil)
    }

    @Test func baseIsTheReplacedLayer() {
        let old = [layer(500), layer(200), layer(190), layer(1)]
        #expect(LayerDeltas.base(for: 2, of: [old[0], layer(210), layer(201)], among: old) == old[2])
        // A new step has moved the layer.
        #expect(LayerDeltas.base(for: 3, of: [old[0], old[1], layer(2), layer(201)], among: old) == old[2])
        #expect(LayerDeltas.base(for: 3, of: old.prefix(3) + [layer(201)], among: old) == nil)
        let compressed = [layer(200, "+gzip"), layer(70, "+gzip")]
        #expect(LayerDeltas.base(for: 2, of: [layer(1), layer(2), layer(201)], among: compressed) == compressed[1])
    }
}
