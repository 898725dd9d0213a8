import CStellarZlib
import StellarCore
package import StellarPlatform
import SystemPackage

/// A large file without a name, so that it disappears even if the process is killed. All methods block.
package final class TemporaryFile: Sendable {
    /// `/tmp` is often in memory.
    package static var directory: String { environmentVariable("TMPDIR") ?? "/var/tmp" }

    let descriptor: CInt

    package init() throws {
        let path = "\(Self.directory)/sctl-\(UInt64.random(in: 0 ... .max))"
        let descriptor = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.writeFailure }
        unlink(path)
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    private static var writeFailure: StellarError {
        StellarError(.resourceExhausted, "cannot write to \(directory); free some space there, or set TMPDIR")
    }

    package func append(_ bytes: some Sequence<UInt8>) throws {
        guard (try? FileDescriptor(rawValue: descriptor).writeAll(bytes)) != nil else { throw Self.writeFailure }
    }

    /// Decompresses the members of a gzip file (RFC 1952).
    func append(gzip: Data) throws {
        var stream = z_stream()
        inflateInit2_(&stream, MAX_WBITS + 16, ZLIB_VERSION, CInt(MemoryLayout<z_stream>.size))
        defer { inflateEnd(&stream) }
        let output = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 1 << 20)
        defer { output.deallocate() }
        try gzip.withUnsafeBytes { input in
            var rest = input.assumingMemoryBound(to: UInt8.self)
            var status = Z_OK
            while status != Z_STREAM_END || !rest.isEmpty {
                if status == Z_STREAM_END { inflateReset(&stream) }
                let offered = uInt(clamping: rest.count)
                (stream.next_in, stream.avail_in) = (UnsafeMutablePointer(mutating: rest.baseAddress), offered)
                (stream.next_out, stream.avail_out) = (output.baseAddress, uInt(output.count))
                status = inflate(&stream, Z_NO_FLUSH)
                guard status == Z_OK || status == Z_STREAM_END else {
                    throw StellarError(
                        .invalidArgument,
                        "a layer of the image is corrupt; build it again without the cache"
                    )
                }
                rest = UnsafeBufferPointer(rebasing: rest.dropFirst(Int(offered - stream.avail_in)))
                try append(UnsafeBufferPointer(rebasing: output.dropLast(Int(stream.avail_out))))
            }
        }
    }

    /// Maps the file into memory. The result outlives this object.
    package func mapped() throws -> Data {
        let size = Int(lseek(descriptor, 0, SEEK_CUR))
        guard size > 0 else { return Data() }
        guard let bytes = mmap(nil, size, PROT_READ, MAP_PRIVATE, descriptor, 0), bytes != MAP_FAILED else {
            throw StellarError(.resourceExhausted, "cannot map \(HumanSize.format(UInt64(size))) into memory")
        }
        return Data(bytesNoCopy: bytes, count: size, deallocator: .unmap)
    }
}
