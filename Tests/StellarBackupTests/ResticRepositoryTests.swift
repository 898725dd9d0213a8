import Glibc
import NIOCore
import StellarCore
import StellarTestKit
import Testing

@testable import StellarBackup

/// Real restic in the real sandbox.
@Suite(.requires(.root), .serialized, .timeLimit(.minutes(10)))
struct ResticRepositoryTests {
    @Test func restoreKeepsAttributesAndDetectsDamage() async throws {
        try await ResticBench.with { bench in
            let repository = try bench.repository()
            try await expectNil(repository.id())
            try await bench.prepare()
            try await bench.shell(
                #"""
                cd source; ln file hard; ln -s /etc/shadow link; mkfifo pipe; mkdir empty; echo a > "$(printf 'n\377')"
                python3 -c 'import os; os.setxattr("file", "trusted.a", b"1"); os.setxattr(".", "trusted.b", b"2")'
                chown -hR 70:71 .; chmod 4751 file; chmod 2710 .; touch -h -d 2020-01-01 * .
                """#
            )
            let saved = try await bench.save(to: repository)
            #expect(saved.unreadable == nil && saved.filesNew == 3)
            try await expectEqual(bench.save(to: bench.repository(node: "b")).filesUnmodified, 3)
            try await expectEqual(repository.snapshots().map(\.tags), [["backup=1"], ["backup=1"]])
            try await bench.expectRestores(saved.snapshot, from: repository)
            await expectResticError(.permissionDenied, "wrong password") {
                try await bench.repository(password: "wrong").id()
            }

            try await bench.shell("echo damaged | dd of=$(ls -S storage/data/*/* | head -1) seek=9 conv=notrunc")
            await expectResticError(.dataLoss, "damaged") { try await repository.check(part: 1, of: 1) { _, _ in } }
            await expectResticError(.dataLoss, "damaged") {
                try await bench.expectRestores(saved.snapshot, from: repository)
            }
            for damage in ["truncate -s 50", "rm"] {
                try await bench.shell("\(damage) storage/data/*/*")
                await expectResticError(.dataLoss, "damaged") { try await repository.check(part: 1, of: 1) { _, _ in } }
            }
            try await bench.shell("echo damaged | dd of=$(ls storage/snapshots/* | head -1) conv=notrunc")
            let listing = try await bench.repository(node: "uncached").listing()
            #expect(listing.snapshots.count == 1 && listing.hasDamage)
        }
    }

    @Test func exclusionsAreNeitherExpandedNorListed() async throws {
        try await ResticBench.with { bench in
            try await bench.prepare()
            try await bench.shell("cd source; mkdir cache; touch cache/x correct-horse '$RESTIC_PASSWORD' 'file '")
            let repository = try bench.repository()
            let saved = try await repository.save(
                directories: ["/v": "\(bench.directory)/source"],
                tags: [],
                options: ["cache/*", "$RESTIC_PASSWORD", "file ", "x\nfile"].map { "--exclude=/v/\($0)" }
            ) { _, _ in }
            let restic = "RESTIC_PASSWORD=correct-horse restic -r storage --no-cache --no-lock"
            let files = try await bench.shell("\(restic) ls \(saved.snapshot) | grep ^/v/")
            #expect(files.split(separator: "\n") == ["/v/cache", "/v/correct-horse", "/v/file"])
            let listing = try await bench.shell("\(restic) snapshots --json")
            #expect(!listing.contains("/v/cache"))
        }
    }

    @Test func fullDisksFailAndLoseNothing() async throws {
        try await ResticBench.with { bench in
            try await MemoryDisk.with(at: "\(bench.directory)/storage", kibibytes: 500) { disk in
                try await bench.prepare()
                let repository = try bench.repository()
                let saved = try await bench.save(to: repository)
                try await bench.shell("mv source old; mkdir source; head -c 900000 /dev/urandom > source/large")
                await expectResticError(.resourceExhausted, "full") { try await bench.save(to: repository) }
                try await bench.shell("rm -r source; mv old source")
                try disk.fill()
                await expectResticError(.resourceExhausted, "full") { try await repository.testWriting() }
                await expectResticError(.resourceExhausted, "full") { try await repository.listingForWriter() }
                try await bench.expectRestores(saved.snapshot, from: repository)
                try await MemoryDisk.with(at: "\(bench.directory)/small", kibibytes: 100) { small in
                    await expectResticError(.resourceExhausted, "full") {
                        try await repository.restore(saved.snapshot, into: small.path, size: 0) { _, _ in }
                    }
                }
            }
        }
    }

    @Test func failedStreamMakesNoSnapshot() async throws {
        try await ResticBench.with { bench in
            try await bench.prepare()
            let repository = try bench.repository()
            let content = ByteBuffer(repeating: 7, count: 1 << 20)
            await expectResticError(.unknown, "the dump failed") {
                try await repository.save(file: "dump", tags: []) { _, _ in
                } _: { write in
                    try await write(content)
                    throw StellarError(.unknown, "the dump failed")
                }
            }
            try await expectEqual(repository.snapshots(), [])
            await expectResticError(.permissionDenied, "wrong password") {
                try await bench.repository(password: "wrong").save(file: "dump", tags: []) { _, _ in
                } _: {
                    try await $0(content)
                }
            }
            let saved = try await repository.save(file: "dump", tags: []) { _, _ in
            } _: {
                try await $0(content)
            }
            var read = ByteBuffer()
            try await repository.read(file: "dump", of: saved.snapshot) { read.writeImmutableBuffer($0) }
            #expect(read == content && saved.size == 1 << 20)
            try await expectEqual(bench.shell("ls storage/locks"), "")
        }
    }

    @Test func onlyLocksOfKilledProcessesAreRemoved() async throws {
        try await ResticBench.with { bench in
            try await bench.prepare()
            let repository = try bench.repository()
            let saved = try await bench.save(to: repository)
            let backup = Task {
                try await repository.save(file: "dump", tags: []) { _, _ in
                } _: { _ in
                    try await Task.sleep(for: .seconds(600))
                }
            }
            defer { backup.cancel() }
            try await bench.waitForLock()
            await expectResticError(.aborted, "locked") { try await repository.forget([], prune: true) }
            backup.cancel()
            await #expect(throws: CancellationError.self) { try await backup.value }
            try await repository.removeStaleLocks()
            try await expectEqual(bench.shell("ls storage/locks"), "")

            // The prune blocks when it opens this index file.
            let pipe = "storage/index/\(String(repeating: "a", count: 64))"
            try await bench.shell("mkfifo \(pipe)")
            let prune = Task { try await repository.forget([], prune: true) }
            defer { prune.cancel() }
            try await bench.waitForLock()
            await expectResticError(.aborted, "locked") { try await repository.listingForWriter() }
            prune.cancel()
            await #expect(throws: CancellationError.self) { try await prune.value }
            try await bench.shell("rm \(pipe)")
            try await bench.expectRestores(saved.snapshot, from: repository)
            try await repository.forget([bench.save(to: repository).snapshot], prune: true)
            try await expectEqual(repository.listingForWriter().snapshots, repository.snapshots())
            try await expectEqual(repository.snapshots().map { $0.id.starts(with: saved.snapshot) }, [true])
            try await repository.check(part: 1, of: 1) { _, _ in }
        }
    }

    @Test func unusableLocationsAreRefused() async throws {
        try await ResticBench.with { bench in
            try await bench.shell("mkdir a; ln -s a link")
            await expectResticError(.invalidArgument, "data directory") {
                try await bench.repository(at: "\(bench.directory)/link/new").create()
            }
            await expectResticError(.invalidArgument, "unknown credential") {
                try bench.repository(credentials: ["LD_PRELOAD": "a"])
            }
            try await LoopbackPort.withRefusing { port in
                let credentials = S3Server.credentials.merging(["SSH_KEY": "a", "SSH_HOST_KEYS": "a"]) { $1 }
                for url in ["s3:http://127.0.0.1:\(port)/a", "sftp://a@127.0.0.1:\(port)/a"] {
                    await expectResticError(.unavailable, "cannot reach") {
                        try await bench.repository(at: url, credentials: credentials).id()
                    }
                }
            }
        }
    }

    @Test func hostDirectoryCannotBeSwappedForALink() async throws {
        try await ResticBench.with { bench in
            try await bench.prepare()
            let (repository, path, name) = (try bench.repository(), "\(bench.directory)/source", "/shop.db/data")
            let saved = try await repository.save(hostDirectory: path, as: name, tags: []) { _, _ in }
            try await bench.expectRestores(saved.snapshot, from: repository)

            var command = ResticCommand(arguments: ["backup", name], access: .write, readable: [name: path])
            command.pinned = try .init(path, mountedAt: name)
            try await bench.shell("mv source old; mkdir private; echo key > private/key; ln -s private source")
            try await expectEqual(repository.runner.run(command) { _ in true }.status, 1)
            await expectResticError(.failedPrecondition, "symbolic link") {
                try await repository.save(hostDirectory: path, as: name, tags: []) { _, _ in }
            }
            try await expectEqual(repository.snapshots().count, 1)
        }
    }

    @Test func linksInADirectoryAreRefused() async throws {
        try await ResticBench.with { bench in
            try await bench.prepare()
            try await bench.shell("ln -s ../source storage/data")
            await expectResticError(.failedPrecondition, "symbolic link") { try await bench.repository().id() }
        }
    }

    @Test(.tags(.needsS3), .requires(.s3)) func s3WorksWithPrivateCAAndRecentRestic() async throws {
        try await ResticBench.with { bench in
            let server = try await S3Server(in: bench.directory, tls: true)
            defer { server.process.kill() }
            var credentials = S3Server.credentials
            func open() throws -> ResticRepository {
                try bench.repository(at: server.url.replacing("127.0.0.1", with: "localhost"), credentials: credentials)
            }
            await expectResticError(.permissionDenied, "--s3-ca") { try await open().id() }
            credentials["CA_CERTIFICATE"] = try await bench.shell("cat \(server.authority ?? "")")
            var repository = try open()
            try await expectNil(repository.id())
            try await repository.create()
            try await bench.shell("truncate -s 8M source/sparse")
            let saved = try await bench.save(to: repository)
            repository.runner.searchPath = S3Server.programs
            try await bench.expectRestores(saved.snapshot, from: repository)
            try await expectEqual(bench.shell("stat --printf %b target/shop.db/data/sparse"), "0")
            credentials["AWS_SECRET_ACCESS_KEY"] = "wrong"
            await expectResticError(.permissionDenied, "denied access") { try await open().id() }

            server.process.signal(SIGSTOP)
            let command = ResticCommand(arguments: ["cat", "config"], stallLimit: .seconds(1))
            await expectResticError(.unavailable, "has not responded") {
                try await repository.runner.run(command) { _ in false }
            }
        }
    }

    @Test(.requires(.sshd)) func sftpChecksBothKeys() async throws {
        try await ResticBench.with { bench in
            try await bench.shell("mkdir -p /run/sshd; for k in host user; do ssh-keygen -qt ed25519 -N '' -f $k; done")
            let port = try LoopbackPort.free()
            let settings = [
                "ListenAddress=127.0.0.1:\(port)", "HostKey=\(bench.directory)/host", "StrictModes=no", "PidFile=none",
                "AuthorizedKeysFile=\(bench.directory)/user.pub", "Subsystem=sftp internal-sftp",
            ]
            let arguments = ["-Def", "/dev/null"] + settings.flatMap { ["-o", $0] }
            let server = try BackgroundProcess("/usr/sbin/sshd", arguments, log: "\(bench.directory)/log")
            defer { server.kill() }
            try await LoopbackPort.wait(for: port)
            func open(key: String = "user", hostKey: String = "host") async throws -> ResticRepository {
                let keys = try await [
                    "SSH_KEY": bench.shell("cat \(key)"), "SSH_HOST_KEYS": bench.shell("cat \(hostKey).pub"),
                ]
                return try bench.repository(
                    at: "sftp://root@127.0.0.1:\(port)/\(bench.directory)/storage",
                    credentials: keys
                )
            }
            let repository = try await open()
            try await expectNil(repository.id())
            try await repository.create()
            try await repository.testWriting()
            try await bench.expectRestores(bench.save(to: repository).snapshot, from: repository)
            await expectResticError(.permissionDenied, "pinned") { try await open(hostKey: "user").id() }
            await expectResticError(.permissionDenied, "rejected the SSH key") { try await open(key: "host").id() }
        }
    }
}

struct ResticMonitorTests {
    @Test func retriesEndAtTheLimitAndHideSecrets() throws {
        var monitor = ResticMonitor(hiding: ["sesame"])
        let line = "Save(<data/01>) returned error, retrying after 1s: 500 sesame"
        try monitor.read(line, at: .zero)
        try monitor.read(line.replacing("01", with: "02"), at: ResticMonitor.retryLimit)
        let error = #expect(throws: StellarError.self) { try monitor.read(line, at: ResticMonitor.retryLimit) }
        #expect(error?.code == .unavailable && error?.message.contains("500 ***") == true)
    }

    @Test func aJSONErrorIsShownAsText() throws {
        var monitor = ResticMonitor(hiding: [])
        try monitor.read(#"{"message_type":"exit_error","code":12,"message":"Fatal: wrong password"}"#, at: .zero)
        #expect(monitor.failure.code == .permissionDenied && monitor.detail == "restic: Fatal: wrong password")
    }

    @Test func trafficPostponesStall() throws {
        var monitor = ResticMonitor(hiding: [])
        try monitor.measure(1 << 20, at: .seconds(20), limit: .seconds(10))
        try monitor.measure(1 << 20, at: .seconds(29), limit: .seconds(10))
        #expect(throws: StellarError.self) { try monitor.measure(1 << 20 + 9, at: .seconds(30), limit: .seconds(10)) }
    }
}
