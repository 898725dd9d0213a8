import FoundationEssentials
import Glibc
import NIOCore
import StellarCore
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarRuntime
@testable import StellarVolumes

@Suite(.requires(.root))
struct VolumeFoldersTests {
    @Test func aPathBelowAVolumeIsNotResolvedThroughLinks() async throws {
        try await TemporaryDirectory.with { root in
            try await ChildProcess.check("sh", ["-ec", "cd \(root); mkdir -p a/b; touch file; ln -s / host"])
            let paths = ["a/b", "a/c", "file", "host", "host/etc", ".."]
            #expect(paths.filter { VolumeFolders.isDirectory($0, below: root) } == ["a/b"])
        }
    }

    private let replica = ContainerID(app: "shop", service: "db", replica: 0)

    /// A two-layer image and the volumes directory.
    private func with(_ body: (LayeredRoot, VolumeFolders, String) async throws -> Void) async throws {
        try await TemporaryDirectory.with { folder in
            for path in ["upper/data", "lower/data/sub", "lower/data/hidden", "volumes"] {
                try FileManager.default.createDirectory(atPath: "\(folder)/\(path)", withIntermediateDirectories: true)
            }
            let root = LayeredRoot(layers: ["\(folder)/upper", "\(folder)/lower"])
            try await body(root, VolumeFolders(directory: "\(folder)/volumes"), folder)
        }
    }

    private let id = VolumeID(app: "shop", name: "x")

    /// Installs a blank volume, as the agent does, unless the volume exists.
    private func create(_ id: VolumeID, in folders: VolumeFolders) throws {
        guard !VolumeFolders.isDirectory(folders.home(id)) else { return }
        try folders.stageBlank(id, token: "test")
        try #require(rename(folders.staged(id, token: "test"), folders.home(id)) == 0)
    }

    private func mounts(
        _ folders: VolumeFolders,
        _ root: LayeredRoot?,
        _ volumes: [Volume],
        others: [ContainerInfo] = [],
        creating: Bool = true
    ) throws -> [Mount] {
        var service = Service(name: "db", image: "i")
        service.volumes = volumes
        for volume in volumes where creating { try create(volume.id(for: replica), in: folders) }
        let owner = ImageUser(uid: 70, gid: 71)
        return try folders.mounts(of: service, replica: replica, root: root, owner: owner, others: others)
    }

    private func container(_ specification: String) -> ContainerInfo {
        ContainerInfo(
            id: "shop.web.0",
            image: "",
            labels: [:],
            specification: ContainerInfo.Document(typeURL: "", value: Array(specification.utf8)),
            snapshotter: "",
            snapshotKey: "",
            runtime: "",
            extensions: [:],
            created: Date(),
            task: nil
        )
    }

    private func status(_ path: String) throws -> stat {
        var status = stat()
        try #require(lstat(path, &status) == 0, "\(path)")
        return status
    }

    @Test func newVolumeIsPopulatedFromImage() async throws {
        try await with { root, folders, folder in
            try TemporaryDirectory.write("old".utf8, to: "\(folder)/lower/data/file")
            try TemporaryDirectory.write("new".utf8, to: "\(folder)/upper/data/file")
            try TemporaryDirectory.write("deep".utf8, to: "\(folder)/lower/data/sub/deep")
            symlink("/etc/passwd", "\(folder)/lower/data/link")
            try #require(mknod("\(folder)/upper/data/hidden", S_IFCHR, 0) == 0)
            try #require(
                chown("\(folder)/upper/data/file", 5, 6) == 0 && chmod("\(folder)/upper/data/file", 0o4711) == 0
            )
            try #require(chown("\(folder)/upper/data", 8, 9) == 0 && chmod("\(folder)/upper/data", 0o2750) == 0)
            let volume = Volume(name: "data", destination: "/data")
            let mount = try #require(try mounts(folders, root, [volume]).first)
            #expect(mount.source == "\(folder)/volumes/shop.data/data" && mount.options.contains("rw"))
            try expectEqual(
                FileManager.default.contentsOfDirectory(atPath: mount.source).sorted(),
                ["file", "link", "sub"]
            )
            #expect(FileManager.default.contents(atPath: "\(mount.source)/file") == Data("new".utf8))
            #expect(FileManager.default.contents(atPath: "\(mount.source)/sub/deep") == Data("deep".utf8))
            try expectEqual(
                FileManager.default.destinationOfSymbolicLink(atPath: "\(mount.source)/link"),
                "/etc/passwd"
            )
            let (file, own) = (try status("\(mount.source)/file"), try status(mount.source))
            #expect(file.st_uid == 5 && file.st_gid == 6 && file.st_mode & 0o7777 == 0o4711)
            #expect(own.st_uid == 8 && own.st_gid == 9 && own.st_mode & 0o7777 == 0o2750)
            // The volume is populated only once, so the replica's writes are kept.
            try TemporaryDirectory.write("mine".utf8, to: "\(mount.source)/file")
            _ = try mounts(folders, root, [volume])
            #expect(FileManager.default.contents(atPath: "\(mount.source)/file") == Data("mine".utf8))
        }
    }

    @Test func volumeBelongsToUserIfImageLacksDirectory() async throws {
        try await with { root, folders, folder in
            let mounts = try mounts(
                folders,
                root,
                [Volume(name: "x", destination: "/x", readOnly: true, subpath: "a/b")]
            )
            #expect(mounts[0].source == "\(folder)/volumes/shop.x/data/a/b" && mounts[0].options.contains("ro"))
            let inner = try status(mounts[0].source)
            #expect(inner.st_uid == 70 && inner.st_gid == 71)
        }
    }

    /// A container could plant a symlink there to reach a host directory.
    @Test func symlinksCannotEscapeVolume() async throws {
        try await with { root, folders, folder in
            let volume = Volume(name: "x", destination: "/x", subpath: "a/b")
            _ = try mounts(folders, root, [volume])
            try FileManager.default.removeItem(atPath: "\(folder)/volumes/shop.x/data/a")
            symlink("/etc", "\(folder)/volumes/shop.x/data/a")
            #expect(throws: StellarError.self) { try mounts(folders, root, [volume]) }
        }
    }

    /// Swift treats each of these and the adjacent slash as a single `Character`.
    @Test(arguments: [("\u{600}", "host"), ("link", "\u{301}host")])
    func combiningCharactersCannotHideASlash(link: String, target: String) async throws {
        try await with { root, folders, folder in
            try #require(mkdir("\(folder)/\(target)", 0o755) == 0)
            try TemporaryDirectory.write("key".utf8, to: "\(folder)/\(target)/secret")
            _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
            for place in ["volumes/shop.x/data", "lower"] { symlink(folder, "\(folder)/\(place)/\(link)") }
            let volume = Volume(name: "x", destination: "/x", subpath: "\(link)/\(target)")
            #expect(throws: StellarError.self) { try mounts(folders, root, [volume]) }
            // The image's link must not get the node's directory copied into a volume.
            let filled = try mounts(folders, root, [Volume(name: "y", destination: "/\(link)/\(target)")])[0]
            try expectEmpty(Disk.names(in: filled.source))
            // For the kernel, a name ends with a NUL.
            #expect(root.folders("/..\0") == nil)
        }
    }

    @Test func aMissingVolumeIsNeverCreated() async throws {
        try await with { root, folders, _ in
            let volumes = [Volume(name: "x", destination: "/data")]
            #expect(throws: StellarError.self) { try mounts(folders, root, volumes, creating: false) }
            try expectEmpty(Disk.names(in: folders.directory))
            // A volume that its replica has emptied is not filled again.
            let source = try mounts(folders, root, volumes)[0].source
            try await VolumeFolders.remove(try Disk.names(in: source).map { "\(source)/\($0)" })
            _ = try mounts(folders, root, volumes)
            try expectEmpty(Disk.names(in: source))
            try expectEqual(status(folders.directory).st_mode & 0o777, 0o700)
        }
    }

    @Test func archivePreservesDirectoryContents() async throws {
        try await with { _, folders, folder in
            let source = "\(folder)/lower/data"
            try TemporaryDirectory.write(String(repeating: "x", count: 3_000_000).utf8, to: "\(source)/big")
            try #require(chown("\(source)/big", 5, 6) == 0 && chmod("\(source)/big", 0o4711) == 0)
            symlink("../../up", "\(source)/link")
            try #require(link("\(source)/big", "\(source)/same") == 0 && mkfifo("\(source)/pipe", 0o600) == 0)
            var parts: [ByteBuffer] = []
            try await VolumeArchive.pack(source) { parts.append($0) }
            let new = try folders.stage(id, token: "new")
            var rest = parts[...]
            let isComplete = try await VolumeArchive.unpack(into: new) { rest.popFirst() }
            #expect(isComplete)
            let (file, same) = (try status("\(new)/big"), try status("\(new)/same"))
            #expect(file.st_uid == 5 && file.st_mode & 0o7777 == 0o4711 && file.st_ino == same.st_ino)
            #expect(FileManager.default.contentsEqual(atPath: "\(new)/big", andPath: "\(source)/big"))
            try expectEqual(status("\(new)/pipe").st_mode & S_IFMT, S_IFIFO)
            // A truncated or invalid archive makes tar fail instead of hanging.
            for broken in [Array(parts.dropLast(parts.count / 2)), [ByteBuffer(repeating: 7, count: 5_000_000)]] {
                var rest = broken[...]
                await #expect(throws: StellarError.self) {
                    try await VolumeArchive.unpack(into: new) { rest.popFirst() }
                }
            }
        }
    }

    /// tar exits at the end marker, before the padding. The checksum covers the padding and comes after it.
    @Test func anArchiveIsReadToItsEndAfterTarHasExited() async throws {
        try await with { _, folders, folder in
            try TemporaryDirectory.write("small".utf8, to: "\(folder)/lower/data/file")
            var parts: [ByteBuffer] = []
            try await VolumeArchive.pack("\(folder)/lower/data") { parts.append($0) }
            // More padding than a pipe holds, so that tar always exits first.
            var rest = (parts + Array(repeating: ByteBuffer(repeating: 0, count: 10_240), count: 200))[...]
            let new = try folders.stage(id, token: "new")
            let isComplete = try await VolumeArchive.unpack(into: new) { rest.popFirst() }
            #expect(isComplete)
            let unread = rest.count
            #expect(unread == 0)
            try expectEqual(String(contentsOfFile: "\(new)/file", encoding: .utf8), "small")
        }
    }

    /// tar skips files that have vanished and still reports success.
    @Test func archivingARemovedVolumeFails() async throws {
        try await with { root, folders, _ in
            let mount = try #require(try mounts(folders, root, [Volume(name: "x", destination: "/x")]).first)
            for number in 0..<50 {
                try TemporaryDirectory.write(
                    String(repeating: "x", count: 100_000).utf8,
                    to: "\(mount.source)/\(number)"
                )
            }
            try await VolumeArchive.pack(mount.source) { _ in }
            await #expect(throws: StellarError.self) {
                try await VolumeArchive.pack(mount.source) { _ in
                    try await VolumeFolders.remove([folders.home(id)])
                    _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
                }
            }
        }
    }

    /// The container with the outer directory could replace the inner one with a link.
    @Test func mountsOfOneVolumeMustNotNest() async throws {
        try await with { root, folders, _ in
            let volume = Volume(name: "x", destination: "/x", subpath: "a/b")
            let expected = [
                ("shop.x/data", true, true), ("shop.x/data/a", true, true), ("shop.x/data/a/b/c", true, true),
                ("shop.x/data/a/b", true, false), ("shop.x/data/c", true, false), ("shop.xy/data", false, false),
                ("shop.db.1.x/data", false, false),
            ]
            for (source, isMounted, nests) in expected {
                let other = container(
                    #"{"mounts": [{"type": "proc"}, {"source": "\#(folders.directory)/\#(source)"}]}"#
                )
                #expect(folders.isAnyMounted(of: [id], in: other) == isMounted, "\(source)")
                #expect(((try? mounts(folders, root, [volume], others: [other])) == nil) == nests, "\(source)")
            }
            #expect(folders.isAnyMounted(of: [id], in: container("nonsense")))
            #expect(throws: StellarError.self) { try mounts(folders, root, [volume], others: [container("")]) }
            #expect(throws: StellarError.self) {
                try mounts(folders, root, [volume, Volume(name: "x", destination: "/all")])
            }
        }
    }

    /// Each file takes 4608 bytes with its header, and the end marker takes 1024.
    @Test(arguments: [0, 4608, 4700, 9216, 9728, 10_239, 10_240])
    func zerosInAFileAreNotTheEndOfAnArchive(length: Int) async throws {
        try await with { _, folders, folder in
            let script = "cd $0; head -c 4096 /dev/zero | tee a > b; tar --format=gnu -cf tar a b"
            try await ChildProcess.check("sh", ["-ec", script, folder])
            let archive = try #require(FileManager.default.contents(atPath: "\(folder)/tar"))
            var rest = [ByteBuffer(bytes: archive.prefix(length))][...]
            let target = try folders.stage(id, token: "new")
            let isComplete = try? await VolumeArchive.unpack(into: target) { rest.popFirst() }
            #expect((isComplete == true) == (length == 10_240))
        }
    }

    /// A container can nest directories beyond the maximum path length.
    @Test func aVolumeOfAnyDepthCanBeRemoved() async throws {
        try await with { root, folders, folder in
            _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
            let script =
                "cd '\(folder)/volumes/shop.x/data'; for i in $(seq 300); do mkdir \(String(repeating: "d", count: 50)); cd d*; done"
            try await ChildProcess.check("bash", ["-c", script])
            try await VolumeFolders.remove([folders.home(id)])
            #expect(!VolumeFolders.isDirectory(folders.home(id)))
        }
    }
}
