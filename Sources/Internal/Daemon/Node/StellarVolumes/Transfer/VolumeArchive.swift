import Glibc
package import NIOCore
import StellarCore
import StellarRuntime
import StellarSystem

/// Packs and unpacks volumes with the host's `tar`, preserving owners, modes, sparse files and extended attributes.
package enum VolumeArchive {
    private static let options = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"]
    /// These make tar report where it stopped reading. Only tar can tell the end marker from a file that ends in zeros.
    private static let endOptions = ["--block-number", "--warning=none", "--warning=alone-zero-block"]
    /// The first bytes of a compressed archive (RFC 1952, RFC 8878), and the program that decompresses it.
    private static let decompressors: [(magic: [UInt8], program: String)] = [
        ([0x1F, 0x8B], "gzip"), ([0x28, 0xB5, 0x2F, 0xFD], "zstd"), ([0x50, 0x2A, 0x4D, 0x18], "zstd"),
    ]

    /// Packs the contents of a directory, no faster than `body` takes the bytes.
    ///
    /// - Throws: `StellarError`, also if the directory was removed or replaced meanwhile, which tar does not notice.
    package static func pack(_ folder: String, _ body: (ByteBuffer) async throws -> Void) async throws {
        // While the directory is open, its inode number cannot be reused.
        let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Disk.failure("read", folder) }
        defer { close(descriptor) }
        let result = try await Sandbox(readable: [folder]).read(
            "tar",
            options + ["-cf", "-", "--sparse", "-C", folder, "."],
            body
        )
        // Status 1 means that a file changed while it was read.
        guard result.status <= 1 else { throw result.failure }
        var before = stat()
        var after = stat()
        guard fstat(descriptor, &before) == 0, stat(folder, &after) == 0, before.st_ino == after.st_ino else {
            throw StellarError(.failedPrecondition, "the volume was removed or replaced while it was being read")
        }
    }

    /// Unpacks an archive into an empty directory. It may be compressed with gzip or zstd.
    ///
    /// - Parameter next: returns the next bytes, or nil at the end. On success it has been read to its end.
    /// - Returns: false if the archive's end marker is missing. tar accepts an archive that is cut off between two files.
    package static func unpack(into folder: String, _ next: () async throws -> ByteBuffer?) async throws -> Bool {
        var head = ByteBuffer()
        var hasEnded = false
        while head.readableBytes < 4, !hasEnded {
            if let bytes = try await next() { head.writeImmutableBuffer(bytes) } else { hasEnded = true }
        }
        let program = decompressors.first { head.readableBytesView.starts(with: $0.magic) }?.program
        var first: ByteBuffer? = head
        func bytes() async throws -> ByteBuffer? {
            if let head = first.take() { return head }
            return hasEnded ? nil : try await next()
        }
        guard let program else { return try await unpackTar(into: folder, bytes) }

        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = Sandbox().run(program, ["-dc"], pipes: pipes)
        async let isComplete = {
            // If tar fails, the decompressor must not wait for a reader forever.
            defer { pipes.output.stopReading() }
            return try await unpackTar(into: folder, pipes.output.next)
        }()
        try await pipes.feed(bytes)
        let hasEndMarker = try await isComplete
        let result = try await end
        guard result.status == 0 else { throw result.failure }
        return hasEndMarker
    }

    private static func unpackTar(into folder: String, _ next: () async throws -> ByteBuffer?) async throws -> Bool {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = Sandbox(writable: [folder]).run(
            "tar",
            options + ["-xpf", "-", "--same-owner", "-C", folder] + endOptions,
            pipes: pipes
        )
        async let report = {
            var tail: [UInt8] = []
            while let bytes = try await pipes.output.next() { tail = (tail + Array(buffer: bytes)).suffix(64) }
            return String(decoding: tail, as: UTF8.self)
        }()
        var hasEnded = false
        func bytes() async throws -> ByteBuffer? {
            let bytes = try await next()
            hasEnded = bytes == nil
            return bytes
        }
        try await pipes.feed(bytes)
        let result = try await end
        guard result.status == 0 else { throw result.failure }
        // tar exits at the end marker and ignores the padding after it, but the caller's checksum includes the padding.
        while !hasEnded { _ = try await bytes() }
        return try await report.hasSuffix("** Block of NULs **\n") && !result.reason.contains("lone zero block")
    }
}
