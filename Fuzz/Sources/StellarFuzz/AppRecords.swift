@testable import StellarCore
@testable import StellarOrchestrator
@testable import StellarPlanning
@testable import StellarState
@testable import StellarStore

/// Fuzzes an app's records. Each line is `KEY VALUE`, and the first line is the revision. Each other line is tried as a
/// rollout status, a confirmed state, a placement, a volume claim and an override. Each value is also parsed as a pending command.
@Sendable func fuzzAppRecords(_ input: [UInt8]) {
    let lines = input.split(separator: UInt8(ascii: "\n")).map { $0.split(separator: UInt8(ascii: " "), maxSplits: 1) }
    let entries = lines.enumerated().flatMap { index, parts in
        let key = String(decoding: parts.first ?? [], as: UTF8.self)
        return
            (index == 0
            ? [StoreBucket.apps]
            : [
                StoreBucket.rollouts, StoreBucket.confirmed, StoreBucket.placements, StoreBucket.volumes,
                StoreBucket.overrides,
            ]).map {
                bucket in
                let stamp = StoreStamp(rawValue: UInt64(index + 1))
                return StoreEntry(
                    StoreKey(bucket, key),
                    parts.dropFirst().first.map(Array.init),
                    stamp: stamp,
                    origin: "a"
                )
            }
    }
    for key in entries.compactMap(Tables.rollouts.key) {
        for key in [key, key.continued(by: key.command)] {
            require(RolloutStatusKey(keyText: key.keyText) == key, "a status key that was written can be read")
        }
    }
    guard let revision = entries.first, let records = AppRecords(revision: revision, others: entries) else { return }
    require(
        records == AppRecords(revision: revision, others: entries.reversed()),
        "the order of arrival does not matter"
    )
    let desired = try? records.merged()
    _ = desired?.slots(on: "a")
    _ = desired.map(StagePlanner(runs: [], available: ["a"], status: { _ in nil }, nonce: "").verdict)
    for service in desired?.services ?? [] { _ = desired?.wantedReplicas(of: service.name) }
    for command in entries.compactMap({ $0.value.flatMap(TableCodec<AppCommand>.json.decode) }) {
        _ = command.summary(given: desired)
        _ = command.imagesToResolve(in: desired)
    }
}
