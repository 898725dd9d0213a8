import StellarCore
import StellarState
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarHost

struct ImageRetentionTests {
    private static let day: Int64 = 24 * 3600

    private func expired(
        _ retention: ImageRetention,
        _ images: [(name: String, unusedFor: Int64)]
    ) throws -> Set<String> {
        let unused = try images.enumerated().map { index, image in
            ImageRetention.UnusedImage(
                try .parse(image.name),
                arrivedAt: Int64(index),
                unusedFor: .seconds(image.unusedFor)
            )
        }
        return Set(retention.expired(unused).map { "\($0.path):\($0.tag ?? "")" })
    }

    @Test func aTagProtectsItsImageOnlyUntilItIsDeployed() throws {
        let tag = try #require(ImageReference("shop.pushed.stellar/web:1"))
        let digest = "sha256:" + String(repeating: "a", count: 64)
        let image = tag.pinned(to: digest)
        let tags = [tag: PushedImage(digest: digest, time: 100, isRestricted: false)]
        #expect(ImageRetention.undeployed(tags, deployed: [:], now: Self.day) == [image])
        #expect(ImageRetention.undeployed(tags, deployed: [image.description: 100], now: 101).isEmpty)
        // An old version that was pushed again.
        #expect(ImageRetention.undeployed(tags, deployed: [image.description: 50], now: 101) == [image])
        #expect(ImageRetention.undeployed(tags, deployed: [image.description: 50], now: Self.day).isEmpty)
    }

    @Test func unusedImagesAreRemovedByCountAgeAndDiskPressure() throws {
        let images = [
            ("r.test/a:1", 0), ("r.test/a:2", 0), ("r.test/a:3", 0), ("r.test/a:4", 600), ("r.test/b:1", 8 * Self.day),
        ]
        try expectEqual(expired(.routine, images), ["a:1", "b:1"])
        try expectEqual(expired(.diskPressure, images), ["a:1", "a:4", "b:1"])
        try expectEqual(expired(.prune, images).count, images.count)
    }

    @Test func aPushedTagStaysWhileItIsNeededOrNew() throws {
        let digest = "sha256:" + String(repeating: "a", count: 64)
        let now = 100 * Self.day
        var tags: [ImageReference: PushedImage] = [:]
        let ages = [("old:1", 31 * Self.day), ("needed:1", 31 * Self.day), ("hours:1", 7200)]
        for (name, age) in ages + (0...10).map({ ("many:\($0)", $0) }) {
            tags[try .parse("pushed.stellar/\(name)")] = PushedImage(
                digest: digest,
                time: now - age,
                isRestricted: false
            )
        }
        var usage = ImageUsage()
        usage.add("pushed.stellar/needed:1@\(digest)", app: "shop")
        func expired(_ retention: ImageRetention) -> Set<String> {
            Set(retention.expired(tags, usage: usage, now: now).map { "\($0.path):\($0.tag ?? "")" })
        }
        #expect(expired(.routine) == ["old:1", "many:10"])
        #expect(expired(.prune) == ["old:1", "many:10", "hours:1"])
    }

    @Test func nodesThatNeedALayerFormATreeBelowTheFirst() {
        var claims = LayerClaims()
        let now = ContinuousClock.now
        let sources = (0..<7).map { claims.claim("layer", for: "n\($0)", now: now) }
        #expect(sources == [[], ["n0"], ["n0"], ["n0"], ["n0"], ["n1", "n0"], ["n1", "n0"]])
        // A repeated claim keeps its place, so no node waits for one that waits for it.
        #expect(claims.claim("layer", for: "n0", now: now).isEmpty)
        #expect(claims.claim("layer", for: "n6", now: now + .seconds(7200)).isEmpty)
    }

    @Test(arguments: [
        ("web", "web:latest"), ("localhost/web:1", "web:1"), ("me/web:1", "me/web:1"),
        ("pushed.stellar/web:1", "web:1"),
        ("r.test:5000/web:1", "r.test-5000/web:1"),
    ])
    func pushedImageIsNamespacedByApp(name: String, pushed: String) throws {
        let image = try ImageReference.parse(name).pushed(for: "shop")
        #expect(image?.description == "shop.pushed.stellar/\(pushed)" && image?.owner == "shop")
    }
}
