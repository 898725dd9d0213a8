import FoundationEssentials
import Glibc
import Logging
import NIOCore
import StellarAgent
import StellarCore
import StellarPlanning
import StellarRuntime
import StellarState
import StellarSystem
import StellarTestKit
import StellarTransfer
import Synchronization
import Testing

@testable import StellarVolumes

/// The adapter with real files, tar and rsync.
@Suite(.requires(.root), .timeLimit(.minutes(10))) struct HostVolumesTests {
    private let id = VolumeID(app: "shop", name: "data")

    /// A host without containers, whose transfers go to `target`.
    private struct Surroundings: VolumeContainers, VolumeReceivers {
        var target: HostVolumes?
        /// The connection breaks after this many bytes of a step.
        var limit = Int.max
        var network = Network()

        func containers(filters: [String]) -> [ContainerInfo] { [] }
        func delete(_ id: String) {}
        func blobs(ofImage name: String) -> [Descriptor]? { nil }
        func readBlob(_ digest: ContentDigest, from offset: Int64, _ sink: (Data) async throws -> Void) {}
        func freezeWatchdog(for id: String) -> FreezeWatchdog? { nil }
        func holdingCommands<Result>(in id: String, _ body: () async throws -> Result) async throws -> Result {
            try await body()
        }
        func receiver(of volume: VolumeID, on node: NodeView, token: String) -> any TransferReceiver {
            Receiver(host: target, volume: volume, token: token, limit: limit, network: network)
        }
    }

    @Test func measuresEachOfManyDirectories() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell(in: folder, "mkdir $(seq 250) 'a\tb'; head -c 1M /dev/urandom > 250/file; touch 7/a 7/b")
            let paths = ((1...250).map(String.init) + ["a\tb", "vanished"]).map { "\(folder)/\($0)" }
            let sizes = try await VolumeFolders.sizes(of: paths, in: folder)
            #expect(Set(sizes.keys) == Set(paths.dropLast()))
            #expect(sizes.filter { $0.value >= 1 << 20 }.map(\.key) == ["\(folder)/250"])
            try await expectEqual(VolumeFolders.inodes(of: paths, in: folder).filter { $0.value > 2 }, [paths[6]: 3])
        }
    }

    private struct Network {
        var link = TransferLink(compressions: [.zstd, .zlibx])
        var rate = 0.0
        let measurements = Measurements()
    }

    private final class Measurements: Sendable {
        let count = Mutex(0)
    }

    private struct Receiver: TransferReceiver {
        var host: HostVolumes?
        var volume: VolumeID
        var token: String
        var limit: Int
        var network: Network

        func snapshot() async throws -> String? { try await host?.snapshot(of: volume) }
        func link() -> TransferLink { network.link }

        func measureRate() -> Double {
            network.measurements.count.withLock { $0 += 1 }
            return network.rate
        }

        func digest(ofSnapshot snapshot: String) async throws -> [UInt8]? {
            try await host?.digest(of: volume, snapshot: snapshot, token: token)
        }

        func run(
            _ step: TransferStep,
            mode: TransferMode,
            input: @escaping ByteSource,
            output: @escaping ByteSink
        )
            async throws
        {
            let received = Mutex(0)
            let limited: ByteSource = {
                let bytes = try await input()
                let total = received.withLock {
                    $0 += bytes?.readableBytes ?? 0
                    return $0
                }
                return total > limit ? nil : bytes
            }
            try await host?.folders.receive(step, mode: mode, of: volume, token: token, input: limited, output: output)
        }
    }

    private func host(
        _ directory: String,
        target: HostVolumes? = nil,
        limit: Int = .max,
        network: Network = Network()
    ) -> HostVolumes {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let surroundings = Surroundings(target: target, limit: limit, network: network)
        return HostVolumes(
            directory: directory,
            containers: surroundings,
            freezer: ContainerFreezer(
                namespace: "test",
                directory: "\(directory)-frozen",
                clock: .system,
                logger: logger
            ),
            receivers: surroundings,
            logger: logger
        )
    }

    private func status(_ claim: String = "one", of volume: VolumeID? = nil) -> VolumeStatus {
        let claim = VolumeClaim(volume: volume ?? id, id: claim, epoch: 0, generation: 1, node: "n1")
        return VolumeStatus(claim: claim, role: .primary, createdAt: 1)
    }

    private func item(_ number: Int, _ status: VolumeStatus) -> TrashedVolume {
        TrashedVolume(id: token(number), status: status, reason: .replaced, time: 1)
    }

    private func token(_ number: Int) -> String { String(UInt64(number) | 1 << 63, radix: 16) }

    @discardableResult
    private func shell(in directory: String, _ script: String) async throws -> String {
        try await ChildProcess.check("bash", ["-euc", "cd '\(directory)'; \(script)"])
    }

    /// Every file's type, mode, owner, modification time and contents, and the first name of its inode. Link counts would
    /// include the names in staging directories and in copies that are still being deleted.
    private func contents(_ host: HostVolumes) async throws -> String {
        try await shell(
            in: host.folders.data(id),
            #"""
            find . -printf '%p %y %m %U:%G %T@ %l %i\n' | sort | awk '!first[$NF] { first[$NF] = $1 } { $NF = first[$NF] } 1'
            find . -type f -exec md5sum {} + | sort
            """#
        )
    }

    // MARK: Changes

    @Test func replacedDataCanBeRestoredFromTrash() async throws {
        try await TemporaryDirectory.with { folder in
            let host = host("\(folder)/volumes")
            try await host.install(.empty, as: status(), displaced: .none)
            try await shell(in: host.folders.data(id), "echo first > file")
            await #expect(throws: StellarError.self) {
                try await host.install(.empty, as: status("two"), displaced: .none)
            }
            try await host.install(.empty, as: status("two"), displaced: .trash(item(1, status())))
            try await expectEqual(shell(in: host.folders.data(id), "ls; echo second > file"), "")

            try await host.install(
                .trash(item: token(1)),
                as: status("three"),
                displaced: .trash(item(2, status("two")))
            )
            try await expectEqual(shell(in: host.folders.data(id), "cat file"), "first\n")
            try await expectEqual(host.volumes(of: "shop"), [status("three")])
            try await expectEqual(host.trashed(), [item(2, status("two"))])
            try await host.purge(token(2))
            try await expectEqual(shell(in: host.folders.directory, "find .trash .staging -mindepth 1"), "")
            #expect(try await host.hasEverHad("two"))
            #expect(try await !host.hasEverHad("four"))
        }
    }

    @Test func interruptedChangesAreFinished() async throws {
        try await TemporaryDirectory.with { folder in
            let host = host("\(folder)/volumes")
            try await host.install(.empty, as: status(), displaced: .none)
            try await shell(in: host.folders.data(id), "echo first > file")
            try await host.install(.empty, as: status("two"), displaced: .trash(item(1, status())))
            // The state just after the exchange, and an abandoned transfer.
            try await shell(
                in: host.folders.directory,
                "mkdir -p .staging/a .staging/b/shop.data/data; mv .trash/\(token(1)) .staging/a/shop.data"
            )
            // A rename that has only written the new status.
            var renamed = status("three", of: VolumeID(app: "shop", name: "new"))
            renamed.handover = [VolumeClaim(volume: id, id: "gone", epoch: 1, generation: 1, node: nil)]
            renamed.handover[0].renamedTo = renamed.volume
            try TemporaryDirectory.write(renamed.encoded, to: "\(host.folders.home(id))/volume.json")

            await host.recover()
            try await eventually("the staging area is empty") {
                try Disk.names(in: host.folders.staging).isEmpty
            }
            try await expectEqual(host.trashed(), [item(1, status())])
            try await expectEqual(shell(in: host.folders.directory, "cat .trash/*/data/file"), "first\n")
            try await expectEqual(host.volumes(of: nil), [renamed])
            try await expectEqual(shell(in: host.folders.directory, "ls"), "shop.new\n")
        }
    }

    @Test func theDiskIsReadEveryTime() async throws {
        try await TemporaryDirectory.with { folder in
            let host = host("\(folder)/volumes")
            try await host.install(.empty, as: status(), displaced: .none)
            let disk = try await host.diskID()
            try await shell(in: folder, "mv volumes unmounted")
            try await expectNotEqual(host.diskID(), disk)
            await #expect(throws: StellarError.self) { try await host.write(status()) }
            try await shell(in: folder, "rm -r volumes; mv unmounted volumes; cp -a volumes/shop.data volumes/shop.old")
            try await expectEqual(host.diskID(), disk)
            try await expectEqual(host.volumes(of: nil), [status()])

            // Data without a status is left alone, and a status without data is replaced.
            try await shell(in: host.folders.directory, "rmdir shop.data/data; rm shop.old/volume.json")
            try await expectEqual(
                host.volumes(of: nil),
                [VolumeStatus(unidentified: VolumeID(app: "shop", name: "old"))]
            )
            try await host.install(.empty, as: status("two"), displaced: .none)
            let old = status(of: VolumeID(app: "shop", name: "old"))
            await #expect(throws: StellarError.self) { try await host.install(.empty, as: old, displaced: .none) }
        }
    }

    @Test func statusAndTrashWorkOnAFullDisk() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell(in: "/", "mount -t tmpfs -o size=4m tmpfs '\(folder)'")
            defer { umount2(folder, Int32(MNT_DETACH)) }
            let host = host("\(folder)/volumes")
            try await host.install(.empty, as: status(), displaced: .none)
            try await shell(in: host.folders.data(id), "head -c 2M /dev/zero > file")
            let fill = "cat /dev/zero >> filler || true"
            for claim in ["two", "three"] {
                try await shell(in: folder, fill)
                try await host.write(status(claim))
            }
            try await shell(in: folder, fill)
            #expect(await host.isLowOnSpace())
            try await host.trash(item(1, status("three")))
            try await expectEqual(host.trashed(), [item(1, status("three"))])
            let refusal = await #expect(throws: StellarError.self) { try await host.withRoom(for: 1, of: id) {} }
            #expect(refusal?.message.hasSuffix("`sctl volumes delete shop.data --purge --trash-only`") == true)
            try await expectEqual(host.sizes(of: [token(1)], isEstimate: false), [token(1): 2 << 20])
            try await shell(in: folder, fill)
            try await host.purge(token(1))
            try await host.withRoom(for: 1 << 20, of: id) {}
        }
    }

    @Test func incomingDataLeavesAReserveAndTheTrash() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell(in: folder, "mkdir small; mount -t tmpfs -o size=16m tmpfs small")
            defer { umount2("\(folder)/small", Int32(MNT_DETACH)) }
            let target = host("\(folder)/small/volumes")
            let source = host("\(folder)/volumes", target: target)
            try await source.install(.empty, as: status(), displaced: .none)
            try await shell(in: source.folders.data(id), "head -c 15M /dev/urandom > file")
            let refusal = await #expect(throws: StellarError.self) {
                try await source.send(id, to: .unknown("n2"), token: token(1), isFinal: false) { _ in }
            }
            let failure = VolumeTransfer.failure(of: "\(id)", to: "n2", try #require(refusal))
            #expect(VolumeTransfer.isLackOfRoom(failure, on: "n2") && failure.message.contains("it needs"))
            #expect(!VolumeTransfer.isLackOfRoom(StellarError(failure.code, failure.message), on: "n2"))
            try expectEmpty(Disk.names(in: target.folders.stage(id, token: token(1))))

            // An archive of unknown size, whose sender stalls.
            try await shell(in: source.folders.data(id), "tar -cf '\(folder)/tar' file")
            let archive = try #require(FileManager.default.contents(atPath: "\(folder)/tar"))
            let abort = await #expect(throws: StellarError.self) {
                try await target.withRoom(for: 0, of: id) {
                    var part: ArchivePart? = .data(ByteBuffer(bytes: archive.prefix(15 << 20)))
                    try await target.unpack(id, token: token(1)) {
                        if part == nil { try await Task.sleep(for: .seconds(3600)) }
                        return part.take()
                    }
                }
            }
            #expect(abort?.code == .resourceExhausted)
            #expect(await !target.isLowOnSpace())
            await target.discardStaging(token: token(1))
            try await target.withRoom(for: 13 << 20, of: id) {}
        }
    }

    @Test(arguments: ["cat", "gzip", "zstd"])
    func aTruncatedArchiveIsRefused(compressor: String) async throws {
        try await TemporaryDirectory.with { folder in
            let host = host("\(folder)/volumes")
            try await shell(
                in: folder,
                """
                head -c 512000 /dev/urandom > file; tar -cf tar file; \(compressor) < tar > whole
                head -c 300000 whole > cut; head -c 512512 tar | \(compressor) > unmarked; cat file | \(compressor) > junk
                """
            )
            func unpack(_ name: String, digest: ContentDigest? = nil) async throws {
                let bytes = try #require(FileManager.default.contents(atPath: "\(folder)/\(name)"))
                let chunks = [bytes.prefix(1), bytes.dropFirst()].map { ArchivePart.data(ByteBuffer(bytes: $0)) }
                var parts = (chunks + [.end(digest)])[...]
                try await host.unpack(id, token: name) { parts.popFirst() }
            }
            try await unpack("whole")
            try await shell(in: folder, "cmp file '\(host.folders.staged(id, token: "whole"))/data/file'")
            for name in ["cut", "unmarked", "junk"] {
                let error = await #expect(throws: StellarError.self, "\(name)") { try await unpack(name) }
                #expect(error?.message.contains("nothing was changed") == true, "\(name)")
            }
            await #expect(throws: StellarError.self) { try await unpack("whole", digest: .sha256([1] as [UInt8])) }
        }
    }

    // MARK: Transfers

    /// Runs both passes with `change` between them, and returns the bytes that each one sent.
    @discardableResult
    private func stage(from source: HostVolumes, number: Int, change: String = ":") async throws -> [UInt64] {
        var sent: [UInt64] = []
        for isFinal in [false, true] {
            if isFinal { try await shell(in: source.folders.data(id), change) }
            let bytes = Mutex(UInt64(0))
            _ = try await source.send(id, to: .unknown("n2"), token: token(number), isFinal: isFinal) { count in
                bytes.withLock { $0 = count }
            }
            sent.append(bytes.withLock { $0 })
        }
        return sent
    }

    /// Like `stage`, but sends a capture. The volume changes before, during and after the capture.
    ///
    /// - Returns: the contents at the time of the capture.
    private func stageCapture(from source: HostVolumes, number: Int, changes: [String]) async throws -> String {
        try await source.withCapture(of: [id], token: token(number)) { capture in
            _ = try await source.send(id, to: .unknown("n2"), token: token(number), isFinal: false) { _ in }
            try await shell(in: source.folders.data(id), changes[0])
            let hasChanged = try await capture.converge()
            #expect(hasChanged == (changes[0] != ":"))
            try await shell(in: source.folders.data(id), changes[1])
            if hasChanged { try await capture.complete() }
            let captured = try await contents(source)
            try await shell(in: source.folders.data(id), changes[2])
            _ = try await source.send(id, to: .unknown("n2"), token: token(number), isFinal: true) { _ in }
            return captured
        }
    }

    private func commit(_ number: Int, on target: HostVolumes) async throws {
        var copy = status()
        copy.role = .copy
        copy.snapshot = token(number)
        try await target.install(.staged(token: token(number)), as: copy, displaced: number == 1 ? .none : .delete)
    }

    /// Changes a file's first byte, but not its size or modification time.
    private func hiddenWrite(_ file: String, _ byte: Character) -> String {
        "touch -r '\(file)' ../time; printf \(byte) | dd of='\(file)' conv=notrunc status=none; touch -r ../time '\(file)';"
    }

    private func withCopy(_ body: (_ source: HostVolumes, _ target: HostVolumes) async throws -> Void) async throws {
        try await TemporaryDirectory.with { folder in
            let target = host("\(folder)/target")
            let source = host("\(folder)/source", target: target)
            try await source.install(.empty, as: status(), displaced: .none)
            try await shell(
                in: source.folders.data(id),
                """
                head -c 8000000 /dev/urandom > big; truncate -s 50M sparse; mkdir a b; echo a > a/f; echo b > b/f
                touch -r a/f b/f; for name in small '#x' mode gone linked $'\\xff\\n'; do echo text > "$name"; done
                ln linked twin; ln -s /etc/passwd link; mkfifo pipe; mknod null c 1 3; chown 5:6 big .; chmod 4711 big
                python3 -c 'import os; os.setxattr("small", "trusted.test", b"x")'
                """
            )
            try await stage(from: source, number: 1, change: hiddenWrite("big", "1") + hiddenWrite("#x", "1"))
            try await commit(1, on: target)
            try await expectEqual(contents(target), contents(source))
            try await body(source, target)
        }
    }

    @Test(arguments: [false, true]) func anUpdateIsExactAndLeavesTheOldCopyAlone(isRestarted: Bool) async throws {
        try await withCopy { original, target in
            let source = isRestarted ? host(original.folders.directory, target: target) : original
            let before = try await contents(target)
            try await shell(
                in: source.folders.data(id),
                hiddenWrite("small", "2") + "cp -p twin new; mv new twin; echo more >> big"
            )
            let sent = try await stage(
                from: source,
                number: 2,
                change: hiddenWrite("big", "3") + hiddenWrite("sparse", "3")
                    + "chmod 600 mode; chown -h 7 link pipe; rm gone; mv a c; mv b a; rm '#x'; mkdir '#x'; echo > '#x/y'"
            )
            #expect(sent.allSatisfy { (1..<400_000).contains($0) }, "\(sent)")
            try await expectEqual(contents(target), before)
            try await commit(2, on: target)
            try await expectEqual(contents(target), contents(source))
            let attribute = #"python3 -c 'import os; print(os.getxattr("small", "trusted.test"))'"#
            try await expectEqual(shell(in: target.folders.data(id), attribute), "b'x'\n")
            try await expectOrder(VolumeFolders.size(ofDirectory: target.folders.data(id)), <, 20_000_000)
        }
    }

    @Test func aCaptureIsSentAsItWasDuringTheFreeze() async throws {
        try await withCopy { source, target in
            let busy = [
                hiddenWrite("big", "2")
                    + "mv a c; rm gone; chown -h 7 link pipe; echo more >> twin; mkdir -p d/e; echo > d/e/f",
                hiddenWrite("big", "3") + hiddenWrite("sparse", "3") + "mv b a; rm -r d '#x'; mkdir '#x'; ln mode d",
                hiddenWrite("big", "4") + hiddenWrite("small", "4") + "rm -r a",
            ]
            for (number, changes) in [(2, busy), (3, [":", ":", "rm big"])] {
                let before = try await contents(target)
                let captured = try await stageCapture(from: source, number: number, changes: changes)
                try await expectEqual(contents(target), before)
                try await commit(number, on: target)
                try await expectEqual(contents(target), captured)
            }
            let attribute = #"python3 -c 'import os; print(os.getxattr("small", "trusted.test"))'"#
            try await expectEqual(shell(in: target.folders.data(id), attribute), "b'x'\n")
            try await expectEqual(shell(in: source.folders.staging, "find . -name tree"), "")
        }
    }

    @Test func aPlaceholderIsNeverTakenForData() async throws {
        try await withCopy { source, target in
            let loss = "rm '\(target.folders.staged(id, token: token(2)))/data/a/f'"
            let error = await #expect(throws: StellarError.self) {
                try await stageCapture(from: source, number: 2, changes: [":", ":", loss])
            }
            #expect(error?.message.contains("was missed") == true)
        }
    }

    @Test func aCaptureNeedsRoomOnlyForChangedFiles() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell(in: "/", "mount -t tmpfs -o size=20m tmpfs '\(folder)'")
            defer { umount2(folder, Int32(MNT_DETACH)) }
            let host = host("\(folder)/volumes")
            try await host.install(.empty, as: status(), displaced: .none)
            try await shell(in: host.folders.data(id), "head -c 12M /dev/urandom > big")
            try await host.withCapture(of: [id], token: token(1)) { capture in
                try await shell(in: host.folders.data(id), "echo row >> small")
                #expect(try await capture.converge())
                try await shell(in: host.folders.data(id), "echo row >> big")
                let error = await #expect(throws: StellarError.self) { try await capture.complete() }
                #expect(error?.code == .resourceExhausted)
                #expect(await !host.isLowOnSpace())
            }
        }
    }

    @Test func writesToAMappedFileAreCopied() async throws {
        try await withCopy { source, target in
            let file = open("\(source.folders.data(id))/small", O_RDWR | O_CLOEXEC)
            defer { close(file) }
            let page = try #require(mmap(nil, 4, PROT_WRITE, MAP_SHARED, file, 0))
            defer { munmap(page, 4) }
            for isFinal in [false, true] {
                page.storeBytes(of: isFinal ? 2 : 1, as: UInt8.self)
                _ = try await source.send(id, to: .unknown("n2"), token: token(2), isFinal: isFinal) { _ in }
            }
            try await commit(2, on: target)
            try await expectEqual(contents(target), contents(source))
        }
    }

    @Test(arguments: [
        (TransferLink(compressions: [.zstd]), true), (TransferLink(compressions: [.zlibx], isMetered: true), true),
        (TransferLink(), false),
    ])
    func dataIsCompressedIfBothNodesCan(link: TransferLink, isCompressed: Bool) async throws {
        try await TemporaryDirectory.with { folder in
            let target = host("\(folder)/target")
            let source = host("\(folder)/source", target: target, network: Network(link: link))
            try await source.install(.empty, as: status(), displaced: .none)
            try await shell(in: source.folders.data(id), "yes row | head -c 4M > table || true")
            let sent = try await stage(from: source, number: 1, change: hiddenWrite("table", "1"))
            try await commit(1, on: target)
            #expect((sent[0] < 1 << 20) == isCompressed, "\(sent)")
            try await expectEqual(contents(target), contents(source))
        }
    }

    @Test(arguments: [(1e9, false, true), (1e8, false, false), (1e9, true, false)])
    func filesAreSentWholeOnlyOverAFastFreeLink(rate: Double, isMetered: Bool, isWhole: Bool) async throws {
        try await TemporaryDirectory.with { folder in
            let target = host("\(folder)/target")
            let network = Network(link: TransferLink(compressions: [.zstd], isMetered: isMetered), rate: rate)
            let source = host("\(folder)/source", target: target, network: network)
            try await source.install(.empty, as: status(), displaced: .none)
            try await shell(
                in: source.folders.data(id),
                "head -c 4M /dev/urandom > table; yes row | head -c 60M >> table || true; truncate -s 128M table"
            )
            try await stage(from: source, number: 1)
            try await commit(1, on: target)
            try await shell(in: source.folders.data(id), hiddenWrite("table", "2"))
            // The new name gives the final pass a large step too.
            let sent = try await stage(from: source, number: 2, change: isWhole ? "mv table moved" : ":")
            try await commit(2, on: target)
            #expect((sent[0] > 4 << 20) == isWhole, "\(sent)")
            expectEqual(network.measurements.count.withLock { $0 }, isMetered ? 0 : 1)
            try await shell(in: source.folders.data(id), "diff -r . '\(target.folders.data(id))'")
            try await expectOrder(VolumeFolders.size(ofDirectory: target.folders.data(id)), <, 70 << 20)
        }
    }

    // MARK: Unchanged volumes

    private func equalSnapshot(_ source: HostVolumes, number: Int) async throws -> String? {
        try await source.findEqualData(of: id, on: .unknown("n2"), token: token(number))?.snapshot
    }

    /// The result of the check with which a new transfer begins.
    private func renewableSnapshot(_ source: HostVolumes) async throws -> String? {
        try await source.withCapture(of: [id], token: token(99)) { _ in try await equalSnapshot(source, number: 99) }
    }

    /// Updates the copy of a quiet volume, which needs only the first pass.
    private func refresh(_ target: HostVolumes, from source: HostVolumes, number: Int) async throws {
        try await source.withCapture(of: [id], token: token(number)) { _ in
            _ = try await source.send(id, to: .unknown("n2"), token: token(number), isFinal: false) { _ in }
            try await expectEqual(equalSnapshot(source, number: number), token(number))
        }
        try await commit(number, on: target)
        try await expectEqual(contents(target), contents(source))
        try await expectEqual(renewableSnapshot(source), token(number))
    }

    @Test func anyChangeOnEitherSideIsNoticed() async throws {
        try await withCopy { source, target in
            let (primary, copy) = (source.folders.data(id), target.folders.data(id))
            let changes = [
                (primary, hiddenWrite("small", "2")), (primary, "mv a c; mv b a; mv c b"), (primary, "rm gone"),
                (primary, "mkdir ../seeds; echo seed > ../seeds/one"), (copy, "rm a/f"), (copy, "truncate -s 1 small"),
            ]
            try await refresh(target, from: source, number: 2)
            for (index, (directory, change)) in changes.enumerated() {
                try await shell(in: directory, change)
                try await expectEqual(renewableSnapshot(source), nil)
                try await refresh(target, from: source, number: 3 + index)
            }
            try await expectEqual(renewableSnapshot(host(source.folders.directory, target: target)), nil)
            try await target.trash(item(50, status()))
            try await expectEqual(renewableSnapshot(source), nil)
        }
    }

    @Test func aWriteToAMappedFileIsAChange() async throws {
        try await withCopy { source, target in
            let file = open("\(source.folders.data(id))/small", O_RDWR | O_CLOEXEC)
            defer { close(file) }
            let page = try #require(mmap(nil, 4, PROT_WRITE, MAP_SHARED, file, 0))
            defer { munmap(page, 4) }
            page.storeBytes(of: 1, as: UInt8.self)
            try await refresh(target, from: source, number: 2)
            page.storeBytes(of: 2, as: UInt8.self)
            try await expectEqual(renewableSnapshot(source), nil)
        }
    }

    @Test func aWriteAfterTheBaselineIsAChange() async throws {
        try await withCopy { source, target in
            try await refresh(target, from: source, number: 2)
            try await source.withCapture(of: [id], token: token(3)) { _ in
                try await expectEqual(equalSnapshot(source, number: 3), token(2))
                try await shell(in: source.folders.data(id), hiddenWrite("small", "2"))
                try await expectEqual(equalSnapshot(source, number: 3), nil)
            }
        }
    }

    @Test(arguments: [false, true]) func anInexactFirstPassNeedsTheFinalOne(isStagedFileLost: Bool) async throws {
        try await withCopy { source, target in
            try await source.withCapture(of: [id], token: token(2)) { _ in
                _ = try await source.send(id, to: .unknown("n2"), token: token(2), isFinal: false) { _ in }
                if isStagedFileLost {
                    try await shell(in: target.folders.staged(id, token: token(2)), "rm data/a/f")
                } else {
                    try await shell(in: source.folders.data(id), hiddenWrite("small", "2"))
                }
                try await expectEqual(equalSnapshot(source, number: 2), nil)
            }
        }
    }

    @Test func aFailedUpdateLeavesTheCopyIntact() async throws {
        try await withCopy { source, target in
            let before = try await contents(target)
            try await shell(in: source.folders.data(id), "head -c 4000000 /dev/urandom | dd of=big conv=notrunc")
            let broken = host(source.folders.directory, target: target, limit: 1_000_000)
            await #expect(throws: StellarError.self) { try await stage(from: broken, number: 2) }
            await target.discardStaging(token: token(2))
            try await expectEqual(contents(target), before)
            #expect(!VolumeFolders.isDirectory(target.folders.staged(id, token: token(2))))
        }
    }
}
