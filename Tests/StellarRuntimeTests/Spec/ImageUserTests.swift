import Glibc
import StellarCore
import StellarTestKit
import Testing

@testable import StellarRuntime

struct ImageUserTests {
    private static let passwd = Array(
        """
        root:x:0:0:root:/root:/bin/sh
        # a comment: of:three:fields
        redis:x:999:1000::/data:/bin/sh
        broken:x:many:1
        1234:x:77:78::/:/bin/sh

        """.utf8
    )
    private static let group = Array(
        "root:x:0:\nredis:x:1000:\nvideo:x:44:redis,other\naudio:x:29:other,redis\nbad:x\n".utf8
    )

    private func resolve(_ user: String) throws -> ImageUser {
        try ImageUser.resolve(.init(user: user), passwd: Self.passwd, group: Self.group)
    }

    @Test func numbersAreUsedAsGiven() throws {
        try expectEqual(ImageUser.resolve(.init()), ImageUser(uid: 0, gid: 0))
        try expectEqual(ImageUser.resolve(.init(uid: 5)), ImageUser(uid: 5, gid: 0))
        try expectEqual(ImageUser.resolve(.init(uid: 5, gid: 6)), ImageUser(uid: 5, gid: 6, additionalGids: [6]))
    }

    @Test func namedUserGetsSupplementaryGroups() throws {
        try expectEqual(resolve("redis"), ImageUser(uid: 999, gid: 1000, additionalGids: [1000, 29, 44]))
        try expectEqual(resolve("999"), resolve("redis"))
    }

    @Test func explicitGroupReplacesSupplementaryGroups() throws {
        try expectEqual(resolve("redis:video"), ImageUser(uid: 999, gid: 44, additionalGids: [44]))
        try expectEqual(resolve("redis:0"), ImageUser(uid: 999, gid: 0))
        try expectEqual(resolve("7:8"), ImageUser(uid: 7, gid: 8))
    }

    @Test func uidWithoutPasswdEntryIsUsedAsGiven() throws {
        try expectEqual(resolve("4242"), ImageUser(uid: 4242, gid: 0))
        try expectEqual(ImageUser.resolve(.init(user: "4242")), ImageUser(uid: 4242, gid: 0))
    }

    @Test func namesPrecedeNumbers() throws {
        try expectEqual(resolve("1234").uid, 77)
    }

    @Test(arguments: ["nobody", "broken", "redis:nogroup", ":0", "", "-1", "4294967296"])
    func missingUsersAndGroupsAreReported(_ user: String) throws {
        do {
            _ = try resolve(user)
            Issue.record("no error for \(user)")
        } catch let error as StellarError {
            #expect(error.description.hasPrefix("process.user: there is no"))
        }
    }
}

struct BindSourcesTests {
    @Test func missingDirectoriesAreCreatedAndExistingOnesKept() throws {
        let folder = try TemporaryDirectory.make()
        defer { TemporaryDirectory.remove(folder) }
        let path = folder + "/a/b"
        let mounts = [
            StellarCore.Mount(source: path, destination: "/data", createsSource: true),
            .init(source: folder, destination: "/x"),
            .init(source: folder + "/asked", destination: "/new", createsSource: true),
        ]
        let owner = ImageUser(uid: geteuid(), gid: getegid())
        let before = mode(of: folder)
        for _ in 1...2 { try BindSources.prepare(mounts, owner: owner) { $0 == "/data" ? true : nil } }
        #expect(mode(of: folder + "/asked") == 0o755 | S_IFDIR)
        #expect(mode(of: path) == 0o755 | S_IFDIR)
        #expect(mode(of: folder) == before)
    }

    @Test func directoryCreationFailureIsReported() throws {
        do {
            try BindSources.prepare(
                [.init(source: "/proc/stellar/none", destination: "/data", createsSource: true)],
                owner: ImageUser(uid: 0, gid: 0)
            ) { _ in nil }
            Issue.record("no error")
        } catch {
            #expect(error.description.contains("mount /data") && error.description.contains("/proc/stellar"))
        }
    }

    /// It may be a typo or an unmounted share, or the data may be on another node.
    @Test(arguments: [(Bool?.none, "mkdir -p"), (true, "mkdir -p"), (false, "create the source file")])
    func aMissingSourceIsAnError(isFolder: Bool?, fix: String) throws {
        let folder = try TemporaryDirectory.make()
        defer { TemporaryDirectory.remove(folder) }
        let mount = StellarCore.Mount(source: folder + "/typo", destination: "/etc/shop")
        let error = #expect(throws: StellarError.self) {
            try BindSources.prepare([mount], owner: ImageUser(uid: 0, gid: 0)) { _ in isFolder }
        }
        #expect(error?.description.contains(fix) ?? false)
        #expect(mode(of: folder + "/typo") == 0)
    }

    private func mode(of path: String) -> mode_t {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode : 0
    }
}
