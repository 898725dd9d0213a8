#if hasFeature(Embedded)
import CStellarLibc
#else
import Glibc
#endif

/// Reads a small file. The result is empty if the file cannot be opened.
func contents(ofFile path: String) -> [UInt8] {
    let descriptor: Int32 = open(path, O_RDONLY | O_CLOEXEC, 0)
    guard descriptor >= 0 else { return [] }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var buffer: [UInt8] = .init(repeating: 0, count: 4 << 10)
    while case let count = read(descriptor, &buffer, buffer.count), count > 0 { bytes += buffer[..<count] }
    return bytes
}
