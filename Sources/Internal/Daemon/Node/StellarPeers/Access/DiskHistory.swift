import Glibc
package import Logging
import StellarAPI
import StellarCore
import StellarPlanning
import StellarPlatform
import StellarRPC
package import StellarState
package import StellarStore
package import StellarSystem
import SwiftProtobuf
import Synchronization

/// Keeps this node's ``DiskMarks``, and uses them to notice a disk that is a copy, is older, or has lost its store.
///
/// Only two findings stop the daemon, both before it touches a container: the original answers, or the only copy of the
/// store lacks writes. Any other finding raises an alert.
package final class DiskHistory: Sendable {
    /// A revert by less than this may go unnoticed.
    private static let period = Duration.seconds(300)
    /// Replaces ``period`` on a metered node, which pays for sending each mark to every node.
    private static let meteredPeriod = Duration.seconds(1800)
    /// How long a node that has booted waits for another machine at its former addresses.
    private static let answerLimit = Duration.seconds(2)

    private let identity: NodeIdentity
    private let store: ReplicatedStore
    private let dataDirectory: String
    private let path: String
    private let marks: Mutex<DiskMarks>

    /// - Parameter identityDirectory: has the marks, so that they go wherever the key goes.
    package init(identity: NodeIdentity, store: ReplicatedStore, dataDirectory: String, identityDirectory: String) {
        self.identity = identity
        self.store = store
        self.dataDirectory = dataDirectory
        path = "\(identityDirectory)/marks"
        marks = Mutex(DiskMarks(text: ProcFile.read(path) ?? ""))
    }

    private var node: String { store.node }
    private var isAlone: Bool { store.machines.allSatisfy { $0 == node } }

    package func contains(_ mark: DiskMark) -> Bool { marks.withLock { $0.contains(mark) } }

    /// Makes a mark. On a disk that cannot be written, this returns the last one.
    @discardableResult
    package func advance(beginningRun: Bool) -> DiskMark? {
        marks.withLock { marks in
            var (next, random) = (marks, RandomSource.system)
            next.advance(beginning: beginningRun || marks.latest == nil ? random.bytes(8).hexadecimal : nil)
            if (try? Disk.replace(path, with: next.text, mode: 0o600, isDurable: true)) != nil { marks = next }
            return marks.latest
        }
    }

    // MARK: Starting

    /// On a cluster's only node, this file has the last mark that the store has confirmed. Other nodes get lost writes back.
    private static func lastWritePath(in dataDirectory: String) -> String { "\(dataDirectory)/last-write" }

    /// The error for a store that is damaged or lacks writes.
    package static func lostStore(_ problem: String, in dataDirectory: String) -> StartError {
        let path = lastWritePath(in: dataDirectory)
        let advice =
            access(path, F_OK) == 0
            ? "To restore the apps, settings and secrets from your backups and keep the volumes, run: "
                + "\(Remedy("cluster", "init", "USER@HOST", "--restore", "URL")). Without backups, delete \(path) and "
                + "any damaged stellar.db* files. That stops the apps until you deploy them again"
            : "Move stellar.db and its -wal and -shm files away, and the node will restore them from the other nodes"
        return StartError("\(problem). Containers were left running. \(advice)", status: .badData)
    }

    /// Throws if the store lacks writes that it had confirmed. The daemon would remove or roll back their containers.
    package func checkStoreIsWhole() throws {
        let text = ProcFile.read(Self.lastWritePath(in: dataDirectory))
        guard let confirmed = text.flatMap({ DiskMark($0) }),
            !store.rows(in: Tables.diskMarks, under: node).contains(where: { $0.value.count >= confirmed.count })
        else { return }
        throw Self.lostStore("\(dataDirectory)/stellar.db is empty, or has lost its latest changes", in: dataDirectory)
    }

    /// Throws if this machine is a copy of a member of a cluster. That is remembered, so that it also holds while the original
    /// restarts.
    ///
    /// - Parameter stateDirectory: is emptied by a boot. Only a machine that has booted can be a new copy.
    package func checkIsOriginal(stateDirectory: String, logger: Logger) async throws {
        let (verdict, checked) = ("\(dataDirectory)/copied", "\(stateDirectory)/original")
        if access(verdict, F_OK) != 0, access(checked, F_OK) != 0, !isAlone, let address = await findOriginal(logger) {
            try? Disk.replace(verdict, with: address, isDurable: true)
            throw isCopy(of: address, verdict: verdict)
        }
        if let address = ProcFile.read(verdict) { throw isCopy(of: address, verdict: verdict) }
        try? Disk.replace(checked, with: "")
    }

    private func isCopy(of address: String, verdict: String) -> StartError {
        StartError(
            "this machine is a copy of the node \(node), which was running at \(address), so it runs nothing. To add it "
                + "as another node, move \(dataDirectory) away, and give it another name. If the original is gone for "
                + "good and this machine replaces it, delete \(verdict)",
            status: .badConfiguration
        )
    }

    /// The address at which another machine answers with this node's key, unless that machine is in doubt itself.
    private func findOriginal(_ logger: Logger) async -> String? {
        let clients = NodeClients(
            tls: identity.client,
            isRemoved: { _ in false },
            isRevoked: { [identity] in $0.keyFingerprint != identity.fingerprint },
            logger: logger
        )
        defer { Task { await clients.close() } }
        return await withTaskGroup(of: String?.self) { [node] group in
            for address in store.addresses(of: node)?.apiAddresses ?? [] {
                group.addTask {
                    let client = try? await clients.client(address, of: node, limit: Self.answerLimit)
                    let status = try? await client?.peerNode.storeStatus(.init())
                    return status?.isForked == false ? address : nil
                }
            }
            defer { group.cancelAll() }
            return await group.first { $0 != nil } ?? nil
        }
    }

    // MARK: Publishing

    /// Makes marks and publishes them, until the task is cancelled.
    package func run(clock: HostClock, logger: Logger) async {
        advance(beginningRun: true)
        let controller = Controller(
            failure: "cannot publish the disk's mark",
            interval: Self.period,
            clock: clock,
            logger: logger
        )
        let last = Mutex<(time: ContinuousClock.Instant, change: StoreStamp?)>((clock.now, nil))
        await controller.run(on: [
            store.changes(in: Tables.apps), store.changes(in: Tables.secrets), store.changes(in: Tables.diskMarks),
            store.changes(in: Tables.nodeInfo),
        ]) {
            guard isAlone || store.hasExchanged else {
                unlink(Self.lastWritePath(in: dataDirectory))
                // The peers' marks must arrive before this node overwrites any.
                return controller.wake(after: .seconds(5))
            }
            let change = (store.entries(in: Tables.apps) + store.entries(in: Tables.secrets)).map(\.stamp).max()
            // Only a disk with data that no peer has needs a mark for every deploy.
            let hasData = isAlone || !store.entries(in: Tables.volumes, under: node).isEmpty
            let period = store.isMetered ? Self.meteredPeriod : Self.period
            if last.withLock({ hasData && $0.change != change || clock.now - $0.time >= period }) {
                last.withLock { $0 = (clock.now, change) }
                advance(beginningRun: false)
            }
            try await publish()
        }
    }

    private func publish() async throws {
        guard let mark = marks.withLock({ $0.latest }) else { return }
        let (key, value) = (NestedKey(node, mark.run), PublishedMark(key: identity.fingerprint, count: mark.count))
        let passed = store.rows(in: Tables.diskMarks, under: node).filter {
            $0.key != key && ($0.value.key != value.key || contains(DiskMark(run: $0.key.child, count: $0.value.count)))
        }
        let lastWrite = Self.lastWritePath(in: dataDirectory)
        // The counts begin again with a new key.
        if passed.contains(where: { $0.value.count > mark.count }) { unlink(lastWrite) }
        if !passed.isEmpty || store.get(key, from: Tables.diskMarks)?.count ?? 0 < mark.count {
            try await store.write(
                passed.map { Tables.diskMarks.delete($0.key) } + [Tables.diskMarks.put(value, at: key)]
            )
        }
        if !hasForkInBackups { try await store.update(node, in: Tables.forkedBackups, to: nil) }
        if !isAlone {
            unlink(lastWrite)
        } else if ProcFile.read(lastWrite) != "\(mark)" {
            // If this write is lost, the file only claims too little.
            try Disk.replace(lastWrite, with: "\(mark)")
        }
    }

    /// Raises the alert for a fork that the backups show.
    package func noteForkInBackups() async throws {
        try await store.update(node, in: Tables.forkedBackups, to: identity.fingerprint)
    }

    /// A finding about an earlier key of this node does not count.
    package var hasForkInBackups: Bool { store.get(node, from: Tables.forkedBackups) == identity.fingerprint }

    /// Forgets the marks of other histories, which ends the alert until another machine makes new ones.
    package func forgetOthers() async throws {
        let others = store.rows(in: Tables.diskMarks, under: node).filter {
            !contains(DiskMark(run: $0.key.child, count: $0.value.count))
        }
        if !others.isEmpty { try await store.write(others.map { Tables.diskMarks.delete($0.key) }) }
        try await store.update(node, in: Tables.forkedBackups, to: nil)
    }
}
