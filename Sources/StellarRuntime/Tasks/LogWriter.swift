/// The settings for `stellar-log`, which writes a container's output to timestamped, size-limited log files.
///
/// The container's shim starts it, so it keeps running while the daemon or containerd is down.
package struct LogWriter: Sendable, Hashable {
    /// The absolute path of the binary.
    package var program: String
    /// The maximum size of each log file, in bytes.
    package var maximumBytes: UInt64
    /// The maximum number of log files. With 0, the output is discarded.
    package var maximumFiles: Int

    package init(program: String, maximumBytes: UInt64, maximumFiles: Int) {
        (self.program, self.maximumBytes, self.maximumFiles) = (program, maximumBytes, maximumFiles)
    }

    /// Returns the task's log URI. containerd passes the query items as arguments (binary logging, containerd's
    /// runtime/v2).
    func address(of log: String) -> String {
        "binary://\(Self.escaped(program))?path=\(Self.escaped(log))&size=\(maximumBytes)&files=\(maximumFiles)"
    }

    private static func escaped(_ path: String) -> String {
        path.utf8.map { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "/"), UInt8(ascii: "."), UInt8(ascii: "-"),
                UInt8(ascii: "_"):
                String(UnicodeScalar(byte))
            default: "%" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
            }
        }.joined()
    }
}
