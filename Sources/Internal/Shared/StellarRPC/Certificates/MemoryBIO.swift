internal import CStellarOpenSSL

/// An in-memory OpenSSL I/O stream (BIO_s_mem(3)).
final class MemoryBIO {
    let pointer: OpaquePointer

    init?(_ text: String = "") {
        guard let pointer = BIO_new(BIO_s_mem()) else { return nil }
        self.pointer = pointer
        let bytes = Array(text.utf8)
        guard bytes.isEmpty || BIO_write(pointer, bytes, CInt(clamping: bytes.count)) == bytes.count else { return nil }
    }

    deinit { BIO_free(pointer) }

    /// Calls `write` with a new BIO and returns its output as a string.
    static func text<Result>(_ write: (OpaquePointer) -> Result) -> String {
        String(decoding: bytes(write), as: UTF8.self)
    }

    static func bytes<Result>(_ write: (OpaquePointer) -> Result) -> [UInt8] {
        guard let bio = MemoryBIO() else { return [] }
        _ = write(bio.pointer)
        var bytes = [UInt8](repeating: 0, count: COpenSSL_BIO_pending(bio.pointer))
        let count = BIO_read(bio.pointer, &bytes, CInt(bytes.count))
        return Array(bytes.prefix(max(0, Int(count))))
    }
}
