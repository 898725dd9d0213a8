@testable import StellarAgent
@testable import StellarCore
@testable import StellarPlanning
@testable import StellarState

/// Fuzzes volume status files and volume requests from other nodes. The input has one JSON value per line.
@Sendable func fuzzVolumes(_ input: [UInt8]) {
    let lines = input.split(separator: UInt8(ascii: "\n")).map(Array.init)
    let statuses = lines.compactMap { VolumeStatus($0) }
    let requests = lines.compactMap { VolumeRequest($0) }.filter { (try? $0.validatedApp()) != nil }
    for volume in statuses.map(\.volume) + requests.flatMap(\.volumes) {
        require(
            !volume.description.contains("/") && !volume.description.hasPrefix("."),
            "a volume's name is a safe file name"
        )
    }
    let claims = statuses.map(\.claim) + requests.flatMap(\.known.claims)
    require(VolumeCatalog(claims) == VolumeCatalog(claims.reversed()), "the order of claims does not matter")
    let local = LocalVolumes(node: "a", statuses: statuses, trash: [], catalog: VolumeCatalog(claims))
    for status in local.roleChanges(now: 0) + statuses {
        try? local.checkReplaceable(by: status)
        _ = VolumeReport.describe(NodeVolume(node: "a", status: status), now: 1_770_000_000)
    }
}
