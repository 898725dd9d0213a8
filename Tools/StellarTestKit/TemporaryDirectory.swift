import FoundationEssentials
import Glibc
import SystemPackage

/// A directory that exists as long as a test runs.
package enum TemporaryDirectory {
    /// Runs `body` with a new directory, and then removes the directory and its contents.
    package static func with<R>(_ body: (String) async throws -> R) async throws -> R {
        let path = try make()
        do {
            let value = try await body(path)
            remove(path)
            return value
        } catch {
            remove(path)
            throw error
        }
    }

    /// Creates a directory that the caller must remove.
    ///
    /// - Parameter parent: The parent directory. Defaults to `STELLAR_TEST_TMP`, which the test runner removes even after a
    ///   crash, or else to `TMPDIR` or `/tmp`.
    package static func make(in parent: String? = nil) throws -> String {
        let base = parent ?? (getenv("STELLAR_TEST_TMP") ?? getenv("TMPDIR")).map { String(cString: $0) } ?? "/tmp"
        var template = Array("\(base)/stellar-test-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw FileFailure(path: base, operation: "mkdtemp", number: errno) }
        return template.withUnsafeBufferPointer {
            String(decoding: $0.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        }
    }

    /// Removes a directory tree without following symlinks.
    package static func remove(_ path: String) {
        try? FileManager.default.removeItem(atPath: path)
    }

    /// Writes a whole file.
    package static func write(_ bytes: some Collection<UInt8>, to path: String) throws {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw FileFailure(path: path, operation: "open", number: errno) }
        defer { close(descriptor) }
        var rest = Array(bytes)[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            guard count > 0 else { throw FileFailure(path: path, operation: "write", number: errno) }
            rest = rest.dropFirst(count)
        }
    }
}

/// A failed file operation of a fixture.
package struct FileFailure: Error, CustomStringConvertible {
    package var path: String
    package var operation: String
    package var number: Int32

    package init(path: String, operation: String, number: Int32) {
        self.path = path
        self.operation = operation
        self.number = number
    }

    package var description: String { "\(operation)(\(path)): \(Errno(rawValue: number))" }
}
