@testable import StellarDaemon

/// The logs and messages of Caddy, which runs as a less trusted user and records what clients send.
func fuzzCaddyOutput(_ input: [UInt8]) {
    _ = AccessLog.entry(from: input[...])
    var counts = RequestCounts()
    if let request = AccessLog.summary(of: input[...]) { counts.add(status: request.status, seconds: request.seconds) }
    _ = CaddyBinary.errorMessage(in: input)
    _ = CaddyVersion(String(decoding: input, as: UTF8.self))
}
