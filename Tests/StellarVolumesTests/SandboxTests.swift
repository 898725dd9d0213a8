import Glibc
import NIOCore
import StellarCore
import StellarTestKit
import StellarTransfer
import Testing

@testable import StellarRuntime
@testable import StellarVolumes

@Suite(.requires(.root))
struct SandboxTests {
    private static let id = VolumeID(app: "shop", name: "data")

    private struct Receiver: TransferReceiver {
        var folders: VolumeFolders
        /// A shell script that runs after the sender has listed its files, and before it reads them.
        var meanwhile = "true"
        var hasCopy = true

        func snapshot() async throws -> String? {
            try await ChildProcess.check("sh", ["-ec", meanwhile])
            return hasCopy ? "1" : nil
        }

        func link() -> TransferLink { TransferLink() }
        func measureRate() -> Double { 0 }
        func digest(ofSnapshot snapshot: String) -> [UInt8]? { nil }

        func run(
            _ step: TransferStep,
            mode: TransferMode,
            input: @escaping ByteSource,
            output: @escaping ByteSink
        )
            async throws
        {
            try await folders.receive(step, mode: mode, of: SandboxTests.id, token: "1", input: input, output: output)
        }
    }

    @Test(arguments: [false, true]) func aBusyFileIsSentOnlyByTheFinalPass(hasCopy: Bool) async throws {
        try await TemporaryDirectory.with { directory in
            let uploader = VolumeUploader(folders: VolumeFolders(directory: "\(directory)/a"))
            let receiver = Receiver(folders: VolumeFolders(directory: "\(directory)/b"), hasCopy: hasCopy)
            let (staged, old) = ("\(directory)/b/.staging/1/shop.data/data", "\(directory)/b/shop.data/data")
            func shell(_ script: String) async throws {
                try await ChildProcess.check(
                    "sh",
                    ["-ec", "cd \(directory); mkdir -p b a/shop.data/data; cd a/*/data; \(script)"]
                )
            }
            try await shell(
                "mkdir d; for f in table d/table linked renamed '*' later; do head -c 3M /dev/urandom > \"$f\"; done"
            )
            if hasCopy { try await shell("cp -a ../../shop.data \(directory)/b; cp -a . \(directory)/before") }
            try await uploader.withCapture(of: [Self.id], token: "1") { capture in
                try await shell("echo row | tee -a table linked renamed '*'")
                _ = try await uploader.send(Self.id, to: "b", receiver: receiver, token: "1", isFinal: false) { _ in }
                try await shell("cd \(staged); test ! -e table; test -e d/table; test -e later")
                try await shell("echo row >> table; ln linked second; mv renamed d")
                // Zeros become a hole, which must not keep the old bytes.
                try await shell("dd if=/dev/zero of=later bs=1M seek=1 count=1 conv=notrunc")
                try await shell("truncate -s 2500K later; truncate -s 1M '*'")
                try await capture.complete()
                _ = try await uploader.send(Self.id, to: "b", receiver: receiver, token: "1", isFinal: true) { _ in }
            }
            try await shell("diff -r . \(staged); cd \(staged); test linked -ef second")
            if hasCopy { try await shell("diff -r \(directory)/before \(old)") }
        }
    }

    @Test func directoryThatBecomesALinkRevealsNothing() async throws {
        try await TemporaryDirectory.with { directory in
            let uploader = VolumeUploader(folders: VolumeFolders(directory: "\(directory)/a"))
            var receiver = Receiver(folders: VolumeFolders(directory: "\(directory)/b"))
            let data = "\(directory)/a/shop.data/data"
            func shell(_ script: String) async throws -> String {
                try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
            }
            _ = try await shell("mkdir -p \(data)/d b/shop.data/data host; echo marker > host/key")
            _ = try await shell("mknod -m 666 \(data)/null c 1 3")
            for isFinal in [false, true] {
                _ = try await uploader.send(Self.id, to: "b", receiver: receiver, token: "1", isFinal: isFinal) { _ in }
            }
            try await expectEqual(shell("find b -type c -printf %m"), "666")
            _ = try await shell("rm -r b/.staging; echo decoy > \(data)/d/key; echo rows > \(data)/table")
            receiver.meanwhile = "rm -r \(data)/d; ln -s \(directory)/host \(data)/d"
            _ = try await uploader.send(Self.id, to: "b", receiver: receiver, token: "1", isFinal: false) { _ in }
            try await expectEqual(shell("find b -type f -exec cat {} +"), "rows\n")
        }
    }

    @Test(arguments: [
        "cat /etc/passwd", "cat /proc/self/status", "cat ../other", "touch /usr/bin/planted", "touch /planted",
        "mkdir m && mount -t tmpfs none m", "mknod zero c 1 5 && head -c 1 zero", "kill -0 $1",
        "ulimit -v unlimited", "dd if=/dev/null of=/dev/null bs=\(Sandbox.memoryLimit) count=1",
    ])
    func programCannot(_ command: String) async throws {
        try await TemporaryDirectory.with { directory in
            try await ChildProcess.check("sh", ["-ec", "cd \(directory); mkdir own; touch other"])
            let script = "cd \(directory)/own && touch file && { \(command) || echo refused; }"
            // The test's own PID can be 2 in its namespace, and so is the shell's in the sandbox.
            let outsider = try BackgroundProcess("sleep", ["600"], log: "\(directory)/log")
            defer { outsider.kill() }
            let arguments = ["-c", script, "bash", "\(outsider.pid)"]
            let end = try await Sandbox(writable: ["\(directory)/own"]).run("bash", arguments)
            #expect(end.output == "refused\n", "\(end)")
        }
    }

    @Test func aBackgroundStepHasALowerPriority() async throws {
        let normal = try await TransferMode().sandbox().run("nice", []).output
        let background = try await TransferMode(isBackground: true).sandbox().run("nice", []).output
        let niceness = try #require(Int(normal.dropLast()))
        #expect(background == "\(min(niceness + 5, 19))\n")
    }

    @Test func onlyListedSystemCallsWork() async throws {
        let script = """
            import ctypes, os
            c, calls = ctypes.CDLL(None), ctypes.CDLL('libseccomp.so.2')
            def clone(flags):
                pid = c.syscall(calls.seccomp_syscall_resolve_name(b'clone'), ctypes.c_long(flags | 17), None, None, None, None)
                return pid or os._exit(0)
            results = dict(fork=clone(0), tcp=c.socket(2, 1, 0), unix=c.socket(1, 1, 0), netlink=c.socket(16, 3, 0),
                           userns=clone(0x10000000), netns=clone(0x40000000), hostname=c.sethostname(b'x', 1))
            print(*(name for name, result in results.items() if result >= 0))
            """
        let end = try await Sandbox().run("bash", ["-c", #"/usr/bin/python3 -c "$0""#, script])
        #expect(end.output == "fork tcp\n", "\(end)")
    }

    @Test func archiveKeepsExtendedAttributesAndModes() async throws {
        try await TemporaryDirectory.with { directory in
            func python(_ code: String) async throws -> String {
                try await ChildProcess.check("python3", ["-c", "import os; os.chdir('\(directory)')\n\(code)"])
            }
            let acl = "0200000001000600ffffffff020004000500000004000000ffffffff10000400ffffffff20000000ffffffff"
            _ = try await python(
                """
                os.makedirs('a/d/e'); os.mkdir('b'); open('a/d/f', 'w'); os.mkfifo('a/d/p'); os.symlink('/x', 'a/d/l')
                os.chmod('a/d/e', 0o3751); os.chmod('a/d/p', 0o666)
                os.setxattr('a/d', 'trusted.overlay.opaque', b'y'); os.setxattr('a/d/f', 'user.a', b'b')
                os.setxattr('a/d/f', 'system.posix_acl_access', bytes.fromhex('\(acl)'))
                """
            )
            var parts: ArraySlice<ByteBuffer> = []
            try await VolumeArchive.pack("\(directory)/a") { parts.append($0) }
            _ = try await VolumeArchive.unpack(into: "\(directory)/b") { parts.popFirst() }
            let list = "for p in 'd', 'd/e', 'd/f', 'd/p': print(os.stat(p).st_mode, sorted(os.listxattr(p)))"
            try await expectEqual(python("os.chdir('a')\n\(list)"), python("os.chdir('b')\n\(list)"))
        }
    }
}
