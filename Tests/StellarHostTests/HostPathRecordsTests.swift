import Glibc
import StellarAgent
import StellarCore
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarHost

final class HostPathRecordsTests {
    private let root: String
    private let disk: String
    private let records: HostPathRecords
    private let shop = HostPathUser(app: "shop", createdAt: 1)

    init() throws {
        root = try TemporaryDirectory.make()
        disk = "\(root)/disk"
        records = HostPathRecords(
            directory: "\(root)/records",
            mountTable: "\(root)/mounts",
            fstab: "\(root)/fstab",
            temporaryDirectories: ["\(root)/tmp"]
        )
        try Disk.makeDirectory("\(disk)/db")
        try mount(as: "ext4")
    }

    deinit { TemporaryDirectory.remove(root) }

    private func mount(as type: String?) throws {
        try Disk.replace(records.mountTable, with: type.map { "/dev/sdb \(disk) \($0) rw 0 0\n" } ?? "")
    }

    private func allows(_ path: String) -> Bool { (try? records.check(path, for: shop)) != nil }

    @Test func recordsAreNamedBySHA256() {
        #expect(records.file(of: "/a").hasSuffix("/6a50dc8584134c7de537c0052ff6d236bf874355e050c90523e0c5ff2a543a28"))
    }

    @Test(arguments: ["disk", "disk/db", "link/db"]) func aUsedPathNeedsItsDisk(name: String) throws {
        symlink(disk, "\(root)/link")
        let path = "\(root)/\(name)"
        try records.record(path, for: shop)
        for type in [nil, "autofs", "ext4", nil] {
            try mount(as: type)
            #expect(allows(path) == (type == "ext4"))
        }
        unlink(records.file(of: path))
        #expect(allows(path))
    }

    @Test func aPathIsCreatedOnlyAtItsFirstUse() throws {
        let path = "\(root)/missing"
        #expect(allows(path))
        for used in [path, "\(root)/tmp/cache"] { try records.record(used, for: shop) }
        #expect(!allows(path) && allows("\(root)/tmp/cache"))
        try records.check(path, for: HostPathUser(app: "shop", createdAt: 2))
    }

    @Test func aDiskInFstabIsNeededAtTheFirstUse() throws {
        try Disk.replace(
            records.fstab,
            with: "# a \(root) ext4\nb \(root) ext4 noauto\nLABEL=data\t\(disk)/ ext4 nofail 0 2\n"
        )
        #expect(allows("\(disk)/new"))
        try mount(as: nil)
        #expect(!allows("\(disk)/new") && !allows("\(disk)/db") && allows("\(disk)2"))
        // An outdated line does not stop an app that has files there, or has run without the disk.
        try records.record("\(disk)/db", for: HostPathUser(app: "other", createdAt: 2))
        #expect(allows(disk) && allows("\(disk)/db"))
    }

    @Test func aMissingDiskKeepsItsServiceOnTheNode() async throws {
        let path = "\(disk)/db"
        try records.record(path, for: shop)
        rmdir(path)
        try mount(as: nil)
        let found = try await records.find([path])
        #expect(found == [path: true])
    }
}
