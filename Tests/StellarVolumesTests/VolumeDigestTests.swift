import StellarTestKit
import Testing

@testable import StellarVolumes

@Suite(.requires(.root)) struct VolumeDigestTests {
    /// Each change keeps the times of all files and directories, unless it is about a time.
    @Test(arguments: [
        ":", "rm plain", "mv plain other", "mv plain d", "echo >> plain", "chmod 600 plain", "chown 5 plain",
        "chgrp 5 d", "chmod 700 .", "ln -sf elsewhere link", "rm twin; cp -a linked twin", "ln -f plain alike",
        "rm null; mknod null c 1 5", "echo >> ../seeds/one", "time=1000.000000001",
        #"python3 -c 'import os; os.setxattr("plain", "trusted.test", b"y")'"#,
    ])
    func aCopyHasTheSameDigestUntilItChanges(change: String) async throws {
        try await TemporaryDirectory.with { directory in
            let script = """
                cd \(directory); mkdir -p a/data/d a/seeds; cd a/data
                for name in plain alike linked ../seeds/one; do echo text > $name; done
                ln linked twin; ln -s /etc/passwd link; mknod null c 1 3
                python3 -c 'import os; [os.setxattr(name, "trusted.test", b"x") for name in ("plain", "alike")]'
                time=1000; find .. -exec touch -h -d @$time {} +
                cp -a ../../a ../../b; cd ../../b/data; ln plain ../../outside
                \(change)
                find .. -exec touch -h -d @$time {} +
                """
            try await ChildProcess.check("sh", ["-ec", script])
            let original = try await VolumeDigest.of("\(directory)/a")
            let copy = try await VolumeDigest.of("\(directory)/b")
            try #require(original != nil && copy != nil)
            #expect((copy?.bytes == original?.bytes) == (change == ":"))
        }
    }

    @Test func aTreeThatCannotBeReadHasNone() async throws {
        try await TemporaryDirectory.with { directory in
            try await expectEqual(VolumeDigest.of(directory)?.bytes, nil)
            let deep = String(repeating: "/d", count: VolumeWalk.maximumDepth)
            try await ChildProcess.check("mkdir", ["-p", "\(directory)/data\(deep)"])
            try await expectEqual(VolumeDigest.of(directory)?.bytes, nil)
        }
    }
}
