package import NIOCore

/// Volumes as tar archives, by the host's `tar`: with owners, modes, sparse files and extended attributes.
package enum VolumeArchive {
    private static let options = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"]

    /// An archive could not be read or written whole.
    package struct Failure: Error, Hashable, CustomStringConvertible {
        package var description: String
    }

    /// Packs what is in a folder.
    ///
    /// - Parameter body: gets the bytes, which wait for it.
    package static func pack(_ folder: String, _ body: (ByteBuffer) async throws -> Void) async throws {
        let output = try await CommandPrinter()
        defer { output.close() }
        async let end = run(["-cf", output.path, "--sparse", "-C", folder, "."]) { output.started() }
        while let bytes = try await output.next() { try await body(bytes) }
        // 1: a file changed meanwhile.
        let result = try await end
        guard result.status <= 1 else { throw Failure(description: result.reason) }
    }

    /// Unpacks an archive into an empty folder.
    ///
    /// - Parameter next: Returns the next bytes, or nil at the end. On success it has been read to its end.
    package static func unpack(into folder: String, _ next: () async throws -> ByteBuffer?) async throws {
        let input = try await CommandInput()
        defer { input.close() }
        async let end = run(["-xpf", input.path, "--same-owner", "-C", folder]) { input.close() }
        var bytes = try await next()
        // A write fails if tar has exited. Its status says whether that is an error.
        while let part = bytes, (try? await input.write(part)) != nil { bytes = try await next() }
        input.end()
        let result = try await end
        guard result.status == 0 else { throw Failure(description: result.reason) }
        // tar exits at the end marker and ignores the padding after it, but the caller's checksum includes the padding.
        while bytes != nil { bytes = try await next() }
    }

    /// - Parameter ended: called when tar has ended, however it did.
    private static func run(_ arguments: [String], _ ended: @Sendable () -> Void) async throws -> HostProgram.End {
        defer { ended() }
        return try await HostProgram.run("tar", options + arguments)
    }
}
