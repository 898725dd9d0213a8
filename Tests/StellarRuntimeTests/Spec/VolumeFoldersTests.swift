import FoundationEssentials
import Glibc
import NIOCore
import StellarCore
import StellarTestKit
import Testing

@testable import StellarRuntime

@Suite(.requires(.root))
struct VolumeFoldersTests {
    private let replica = ContainerID(app: "shop", service: "db", replica: 0)

    /// An image of two layers, and the folder of volumes.
    private func with(_ body: (LayeredRoot, VolumeFolders, String) async throws -> Void) async throws {
        try await TemporaryDirectory.with { folder in
            for path in ["upper/data", "lower/data/sub", "lower/data/hidden", "volumes"] {
                try FileManager.default.createDirectory(atPath: "\(folder)/\(path)", withIntermediateDirectories: true)
            }
            let root = LayeredRoot(layers: ["\(folder)/upper", "\(folder)/lower"])
            try await body(root, VolumeFolders(directory: "\(folder)/volumes"), folder)
        }
    }

    private func mounts(
        _ folders: VolumeFolders,
        _ root: LayeredRoot?,
        _ volumes: [Volume],
        declared: [String] = []
    ) throws -> [Mount] {
        var service = Service(name: "db", image: "i")
        (service.volumes, service.mounts) = (volumes, [Mount(source: "/srv", destination: "/covered")])
        let list = declared.map { "\"\($0)\": {}" }.joined(separator: ", ")
        let text =
            #"{"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": []}, "config": {"Volumes": {\#(list)}}}"#
        let image = try ImageConfiguration(parsing: Data(text.utf8), name: "i")
        return try folders.mounts(of: service, replica, image: image, root: root, owner: ImageUser(uid: 70, gid: 71))
    }

    private func status(_ path: String) throws -> stat {
        var status = stat()
        try #require(lstat(path, &status) == 0, "\(path)")
        return status
    }

    @Test func aNewVolumeHasWhatTheImageHasThere() async throws {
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
            #expect(mount.source == "\(folder)/volumes/shop.db.0.data" && mount.options.contains("rw"))
            #expect(
                try FileManager.default.contentsOfDirectory(atPath: mount.source).sorted() == ["file", "link", "sub"]
            )
            #expect(FileManager.default.contents(atPath: "\(mount.source)/file") == Data("new".utf8))
            #expect(FileManager.default.contents(atPath: "\(mount.source)/sub/deep") == Data("deep".utf8))
            #expect(try FileManager.default.destinationOfSymbolicLink(atPath: "\(mount.source)/link") == "/etc/passwd")
            let (file, own) = (try status("\(mount.source)/file"), try status(mount.source))
            #expect(file.st_uid == 5 && file.st_gid == 6 && file.st_mode & 0o7777 == 0o4711)
            #expect(own.st_uid == 8 && own.st_gid == 9 && own.st_mode & 0o7777 == 0o2750)
            // Only once: what its replica has written stays.
            try TemporaryDirectory.write("mine".utf8, to: "\(mount.source)/file")
            _ = try mounts(folders, root, [volume])
            #expect(FileManager.default.contents(atPath: "\(mount.source)/file") == Data("mine".utf8))
        }
    }

    @Test func withoutAFolderInTheImageItBelongsToTheUser() async throws {
        try await with { root, folders, folder in
            let mounts = try mounts(
                folders,
                root,
                [Volume(name: "x", destination: "/x", readOnly: true, subpath: "a/b")]
            )
            #expect(mounts[0].source == "\(folder)/volumes/shop.db.0.x/a/b" && mounts[0].options.contains("ro"))
            let inner = try status(mounts[0].source)
            #expect(inner.st_uid == 70 && inner.st_gid == 71)
        }
    }

    /// A program could have put a link there, to get a folder of the node.
    @Test func noLinkLeadsOutOfAVolume() async throws {
        try await with { root, folders, folder in
            let volume = Volume(name: "x", destination: "/x", subpath: "a/b")
            _ = try mounts(folders, root, [volume])
            try FileManager.default.removeItem(atPath: "\(folder)/volumes/shop.db.0.x/a")
            symlink("/etc", "\(folder)/volumes/shop.db.0.x/a")
            #expect(throws: SpecError.self) { try mounts(folders, root, [volume]) }
        }
    }

    /// For Swift's strings, each of these and the slash beside it are one character.
    @Test(arguments: [("\u{600}", "host"), ("link", "\u{301}host")])
    func noCharacterHidesASlash(link: String, target: String) async throws {
        try await with { root, folders, folder in
            try #require(mkdir("\(folder)/\(target)", 0o755) == 0)
            try TemporaryDirectory.write("key".utf8, to: "\(folder)/\(target)/secret")
            _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
            for place in ["volumes/shop.db.0.x", "lower"] { symlink(folder, "\(folder)/\(place)/\(link)") }
            let volume = Volume(name: "x", destination: "/x", subpath: "\(link)/\(target)")
            #expect(throws: SpecError.self) { try mounts(folders, root, [volume]) }
            #expect(folders.mount(volume, of: replica) == nil)
            // An image has the node's folder copied into its volume.
            let declared = try #require(try mounts(folders, root, [], declared: ["/\(link)/\(target)"]).first)
            #expect(try VolumeFolders.names(in: declared.source).isEmpty)
            // For the kernel, a name ends with a NUL.
            #expect(root.folders("/..\0") == nil)
        }
    }

    @Test func foldersThatTheImageDeclaresAreVolumesUnlessCovered() async throws {
        try await with { root, folders, _ in
            let declared = ["/data/", "/covered/sub", "/", "/proc/x", "/../etc", "relative", "/x"]
            let mounts = try mounts(folders, root, [Volume(name: "x", destination: "/x")], declared: declared)
            #expect(mounts.map(\.destination) == ["/data/", "/x"])
            #expect(try folders.ids().map(\.description) == ["shop.db.0._data", "shop.db.0.x"])
            #expect(throws: SpecError.self) {
                try self.mounts(folders, root, [], declared: (0...32).map { "/v\($0)" })
            }
        }
    }

    /// People name a volume when the app has data already.
    @Test func aNamedVolumeTakesOverTheImagesOwn() async throws {
        try await with { root, folders, _ in
            let old = try #require(try mounts(folders, root, [], declared: ["/data"]).first)
            try TemporaryDirectory.write("mine".utf8, to: "\(old.source)/file")
            let new = try #require(
                try mounts(folders, root, [Volume(name: "x", destination: "/data/")], declared: ["/data"]).first
            )
            #expect(FileManager.default.contents(atPath: "\(new.source)/file") == Data("mine".utf8))
            #expect(try status(folders.directory).st_mode & 0o777 == 0o700)
            // A rollout may go back, and forth again.
            let back = try #require(try mounts(folders, root, [], declared: ["/data"]).first)
            #expect(FileManager.default.contents(atPath: "\(back.source)/file") == Data("mine".utf8))
            #expect(try mounts(folders, root, [Volume(name: "x", destination: "/data/")]) == [new])
            #expect(try folders.ids().map(\.description) == ["shop.db.0._data", "shop.db.0.x"])
            // By the old name, a container would have the whole volume, and could put a link in the place of a part.
            let part = Volume(name: "x", destination: "/part", subpath: "part")
            #expect(back.source == new.source)
            #expect(throws: SpecError.self) { try mounts(folders, root, [part], declared: ["/data"]) }
            // Without the volume, the old name leads nowhere.
            try await folders.remove(VolumeID(replica: replica, name: "x"))
            #expect(try mounts(folders, root, [], declared: ["/data"]) == [old])
            #expect(try status(old.source).st_mode & S_IFMT == S_IFDIR)
        }
    }

    @Test func anArchiveHasEverythingOfAFolder() async throws {
        try await with { _, folders, folder in
            let source = "\(folder)/lower/data"
            try TemporaryDirectory.write(String(repeating: "x", count: 3_000_000).utf8, to: "\(source)/big")
            try #require(chown("\(source)/big", 5, 6) == 0 && chmod("\(source)/big", 0o4711) == 0)
            symlink("../../up", "\(source)/link")
            try #require(link("\(source)/big", "\(source)/same") == 0 && mkfifo("\(source)/pipe", 0o600) == 0)
            var parts: [ByteBuffer] = []
            try await VolumeArchive.pack(source) { parts.append($0) }
            let new = try folders.begin()
            var rest = parts[...]
            try await VolumeArchive.unpack(into: new) { rest.popFirst() }
            let (file, same) = (try status("\(new)/big"), try status("\(new)/same"))
            #expect(file.st_uid == 5 && file.st_mode & 0o7777 == 0o4711 && file.st_ino == same.st_ino)
            #expect(FileManager.default.contentsEqual(atPath: "\(new)/big", andPath: "\(source)/big"))
            #expect(try status("\(new)/pipe").st_mode & S_IFMT == S_IFIFO)
            // Cut off, or nonsense: tar says so, and nobody waits for ever.
            for broken in [Array(parts.dropLast(parts.count / 2)), [ByteBuffer(repeating: 7, count: 5_000_000)]] {
                var rest = broken[...]
                await #expect(throws: VolumeArchive.Failure.self) {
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
            let new = try folders.begin()
            try await VolumeArchive.unpack(into: new) { rest.popFirst() }
            let unread = rest.count
            #expect(unread == 0)
            #expect(try String(contentsOfFile: "\(new)/file", encoding: .utf8) == "small")
        }
    }

    /// tar leaves out what is gone, and ends as if nothing were wrong.
    @Test func anArchiveOfARemovedVolumeIsNotWhole() async throws {
        try await with { root, folders, _ in
            let mount = try #require(try mounts(folders, root, [Volume(name: "x", destination: "/x")]).first)
            for number in 0..<50 {
                try TemporaryDirectory.write(
                    String(repeating: "x", count: 100_000).utf8,
                    to: "\(mount.source)/\(number)"
                )
            }
            let id = VolumeID(replica: replica, name: "x")
            try await folders.pack(id) { _ in }
            await #expect(throws: VolumeArchive.Failure.self) {
                try await folders.pack(id) { _ in
                    try await folders.remove(id)
                    _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
                }
            }
        }
    }

    /// A command beside a replica may have all of a volume, a folder of it, or nothing.
    @Test func theRecordOfAContainerSaysWhatItHas() {
        let folders = VolumeFolders(directory: "/v")
        let id = VolumeID(replica: replica, name: "x")
        func container(_ specification: String) -> ContainerInfo {
            let document = ContainerInfo.Document(typeURL: "", value: Array(specification.utf8))
            return ContainerInfo(
                id: "shop.db.5000",
                image: "",
                labels: [:],
                specification: document,
                snapshotter: "",
                snapshotKey: "",
                runtime: "",
                extensions: [:],
                created: Date(),
                task: nil
            )
        }
        let volume = Volume(name: "x", destination: "/x", subpath: "a/b")
        let expected = [
            ("/v/shop.db.0.x", true, true), ("/v/shop.db.0.x/a", true, true), ("/v/shop.db.0.x/a/b", true, false),
            ("/v/shop.db.0.xy", false, false), ("/v/shop.db.1.x", false, false),
        ]
        for (source, hasIt, canReplace) in expected {
            let container = container(#"{"mounts": [{"type": "proc"}, {"source": "\#(source)"}]}"#)
            #expect(folders.has(container, id) == hasIt, "\(source)")
            #expect(folders.canReplace(volume, of: replica, container) == canReplace, "\(source)")
        }
        #expect(folders.has(container("nonsense"), id) && folders.canReplace(volume, of: replica, container("")))
    }

    /// A program can make folders that no path reaches.
    @Test func aVolumeOfAnyDepthCanBeRemoved() async throws {
        try await with { root, folders, folder in
            _ = try mounts(folders, root, [Volume(name: "x", destination: "/x")])
            let script =
                "cd '\(folder)/volumes/shop.db.0.x'; for i in $(seq 300); do mkdir \(String(repeating: "d", count: 50)); cd d*; done"
            try await ChildProcess.check("bash", ["-c", script])
            try await folders.remove(try #require(try folders.ids().first))
            #expect(try FileManager.default.contentsOfDirectory(atPath: folders.directory).isEmpty)
        }
    }
}
