#if hasFeature(Embedded)
import CStellarLibc
#else
import Glibc
#endif

/// The start times of the processes that wrote a log. They are kept one per line in a separate file, `log.starts`, so
/// that the log itself stays in the standard format.
package enum LogStarts {
    /// The number of recent starts to keep for a process that restarts repeatedly.
    package static let maximum = 1000

    private static func path(_ log: String) -> String { "\(log).starts" }

    /// - Parameter time: The start time in nanoseconds since 1970.
    package static func add(_ time: Int64, to log: String) {
        let earlier = read(of: log)
        // Trim rarely, because that rewrites the file.
        let isFull = earlier.count >= 2 * maximum
        let kept = isFull ? Array(earlier.suffix(maximum)) : []
        let flags = O_WRONLY | O_CREAT | O_CLOEXEC | (isFull ? O_TRUNC : O_APPEND)
        let descriptor = open(path(log), flags, 0o640)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        // Ignore errors: only this start time is lost, and the log is unaffected.
        _ = Array((kept + [time]).map { "\($0)\n" }.joined().utf8).withUnsafeBytes {
            write(descriptor, $0.baseAddress, $0.count)
        }
    }

    /// The start, in nanoseconds, that is closest to a time in milliseconds. A replica's status has only a rough start time.
    package static func nearest(to milliseconds: Int64, in starts: [Int64]) -> Int64? {
        func distance(_ start: Int64) -> Double { abs(Double(start) / 1_000_000 - Double(milliseconds)) }
        return starts.min { distance($0) < distance($1) }
    }

    /// Returns the start times in order, in nanoseconds since 1970.
    package static func read(of log: String) -> [Int64] {
        contents(ofFile: path(log)).split(separator: UInt8(ascii: "\n")).compactMap {
            Int64(String(decoding: $0, as: UTF8.self))
        }
    }
}
