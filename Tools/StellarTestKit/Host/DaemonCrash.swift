/// A daemon crashed. A test might otherwise miss this, because the rest of the cluster keeps running.
package struct DaemonCrash: Error {
    /// The first line of the crash report.
    let reason: String

    /// - Parameter log: all output of a daemon.
    /// - Throws: `DaemonCrash`.
    static func check(_ log: String) throws {
        let marks = ["Fatal error: ", "*** Signal ", "ERROR: AddressSanitizer"]
        let line = log.split(separator: "\n").first { line in marks.contains { line.contains($0) } }
        if let line { throw DaemonCrash(reason: String(line)) }
    }
}
