import StellarCore
import StellarState
import StellarTestKit
import Testing

@testable import StellarBackup

/// A directory with a volume in `source`, for tests of a repository.
struct ResticBench {
    let directory: String

    static func with(_ body: (ResticBench) async throws -> Void) async throws {
        try await TemporaryDirectory.with { directory in
            let bench = ResticBench(directory: directory)
            try await bench.shell("mkdir source; head -c 300000 /dev/urandom > source/file")
            try await body(bench)
        }
    }

    @discardableResult
    func shell(_ script: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
    }

    func repository(
        at url: String? = nil,
        password: String = "correct-horse",
        credentials: [String: String] = [:],
        node: String = "a"
    ) throws -> ResticRepository {
        let location = BackupLocation(url: url ?? "\(directory)/storage", password: password, credentials: credentials)
        return try ResticRepository(location, node: node, directory: "\(directory)/\(node)/backups")
    }

    /// Creates the repository in `storage`. Its key is cheap to open, which saves half a second for each command.
    func prepare() async throws {
        try await shell("mkdir -p storage/keys; cd storage; echo \(Self.config) | base64 -d > config")
        try await shell("printf %s '\(Self.key)' > key; mv key storage/keys/$(sha256sum key | cut -c -64)")
    }

    func save(to repository: ResticRepository) async throws -> ResticRepository.Summary {
        try await repository.save(directories: ["/shop.db/data": "\(directory)/source"], tags: ["backup=1"]) { _, _ in }
    }

    /// Restores a snapshot, and compares its content and attributes with the volume's.
    func expectRestores(_ snapshot: String, from repository: ResticRepository) async throws {
        try await shell("rm -rf target")
        try await repository.restore(snapshot, into: "\(directory)/target", size: 0) { _, _ in }
        try await expectEqual(shell("rsync -naicHX --delete source/ target/shop.db/data/"), "")
    }

    func waitForLock() async throws {
        try await eventually("restic has a lock") { try await shell("ls storage/locks | grep -x '.\\{64\\}'") }
    }

    private static let config = """
        tSwGK5CcW5yIDNUPjMxCPt8rdNjbFgf7OQaxCqTmi2awQJTKlWCWobV714jy+RkKfjjPoocWrbnKxqHU2YmMmqbIhQcnAW78DBWMk6T73c4u\
        3ZizEZMOl4DQfVfmQzL0J1iXtuPEQclYYoYEtxy6L7fx8iFnXp0ouNiILZA9lmxhNfbkkfDkh8jCpubh/0KmzJ/EqEiGKYY/7q0=
        """
    private static let key = """
        {"kdf":"scrypt","N":128,"r":1,"p":1,"salt":"8qUPuIBajQUyWTc0s0bO2zm5mv58Ds1u7map47VucJC4V8Y5WQ0VgbqWyiADCdll\
        XEWDOA7EScSblsLP/Zlm+Q==","data":"moLZ+BPNEC2JUHggoKuL+CW+u9lsFyfQjlyEu6d0LHWeAcpJlvrLd4zo3yNDCqyOFU/nVlv/3F\
        5g9dIIG9sbgPSUZOxEonXhnbfS5brepYLcQsmLUmam+9NYVRZ7eq/jEwYaXKxrYWfmEre/8VobdqiXoZUvjhSjgmPZsJ0CwT3A+wfedsMFe3\
        vRpbAYP8PnFx4wF7G4MMH+w1YqWmxJsQ=="}
        """
}

func expectResticError(
    _ code: StellarError.Code,
    _ text: String,
    at place: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Any?
) async {
    let error = await #expect(throws: StellarError.self, sourceLocation: place) { _ = try await body() }
    #expect(
        error?.code == code && error?.message.contains(text) == true,
        "\(error?.message ?? "")",
        sourceLocation: place
    )
}
