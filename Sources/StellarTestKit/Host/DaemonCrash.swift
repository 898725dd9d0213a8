/// A daemon crashed. A test might otherwise miss this, because the rest of the cluster keeps running.
struct DaemonCrash: Error {
    /// The Swift runtime's crash message.
    let reason: String

    /// - Parameter log: all output of a daemon.
    /// - Throws: `DaemonCrash`.
    static func check(_ log: String) throws {
        let line = log.split(separator: "\n").first { $0.contains("Fatal error: ") || $0.hasPrefix("*** Signal ") }
        if let line { throw DaemonCrash(reason: String(line)) }
    }
}
