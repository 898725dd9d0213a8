@testable import StellarDaemon
@testable import StellarMonitoring
@testable import StellarProxy

/// Fuzzes Caddy's logs and messages. They are untrusted: Caddy runs as a less privileged user, and logs client input.
func fuzzCaddyOutput(_ input: [UInt8]) {
    _ = AccessLog.entry(from: input[...])
    var counts = RequestCounts()
    var weights = RequestWeights()
    for line in input.split(separator: UInt8(ascii: "\n")) {
        let weight = weights.weight(of: line)
        if let request = AccessLog.summary(of: line) {
            counts.add(status: request.status, seconds: request.seconds, count: weight)
        }
    }
    _ = CaddyBinary.errorMessage(in: input)
    _ = RenewalSchedule(start: 0, expiry: 1, metadata: input).election
    _ = CaddyVersion(String(decoding: input, as: UTF8.self))
}
