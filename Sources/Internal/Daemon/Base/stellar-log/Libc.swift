import CStellarLibc

// The names that Glibc adds to the C library, for the files that this program shares with `StellarLogs`.

var errno: Int32 { CStellar_errno() }

func open(_ path: String, _ flags: Int32, _ mode: mode_t) -> Int32 { CStellar_open(path, flags, mode) }

/// Embedded Swift seeds its hashes with this function, which glibc has only since 2.36. Ubuntu 22.04 has 2.35.
@_cdecl("arc4random_buf")
func fillRandomly(_ buffer: UnsafeMutableRawPointer, count: Int) {
    for offset in 0..<count where getentropy(buffer + offset, 1) != 0 { abort() }
}
