@testable import StellarDaemon
@testable import StellarMonitoring
@testable import StellarProxy

/// Fuzzes Caddy's logs and messages. They are untrusted: Caddy runs as a less privileged user, and logs client input.
func fuzzCaddyOutput(_ input: [UInt8]) {
    _ = AccessLog.entry(from: input[...])
    var counts = RequestCounts()
    if let request = AccessLog.summary(of: input[...]) { counts.add(status: request.status, seconds: request.seconds) }
    _ = CaddyBinary.errorMessage(in: input)
    _ = CaddyVersion(String(decoding: input, as: UTF8.self))
}
