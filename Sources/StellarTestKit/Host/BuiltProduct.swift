import Glibc

/// Locates this package's binaries in the test build, or in the directory `STELLAR_PROGRAMS` (for example, the output
/// of `make release`).
package enum BuiltProduct {
    /// The path of a product such as `stellar`. A test build puts it next to the test binary.
    package static func path(_ name: String) -> String {
        if let folder = getenv("STELLAR_PROGRAMS").map({ String(cString: $0) }) { return "\(folder)/\(name)" }
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink("/proc/self/exe", &buffer, buffer.count)
        let program = String(decoding: buffer.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let folder = program.split(separator: "/", omittingEmptySubsequences: false).dropLast().joined(separator: "/")
        // A release has this link, and `swift build` does not create it.
        if name == "stellar-cni-ipam" { symlink("stellar", "\(folder)/\(name)") }
        return "\(folder)/\(name)"
    }
}
