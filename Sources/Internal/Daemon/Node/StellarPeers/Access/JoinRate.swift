/// Rate-limits join requests. A client that floods a node exhausts only the quota of its own address.
struct JoinRate {
    /// Equal to the handshake timeout, so that the limits also bound the number of open handshakes.
    static let window = Admissions.greetingLimit
    /// Allows for a few hosts behind a NAT, each of which asks once per second.
    static let maximumOfAddress = 32
    /// The limit across all addresses. Each request holds a call open.
    static let maximum = 1024

    private var recent: [(address: String, time: ContinuousClock.Instant)] = []

    /// Records a request, or returns false if it would exceed a limit.
    mutating func allows(_ address: String, now: ContinuousClock.Instant) -> Bool {
        recent.removeAll { now - $0.time >= Self.window }
        guard recent.count < Self.maximum, recent.count(where: { $0.address == address }) < Self.maximumOfAddress else {
            return false
        }
        recent.append((address, now))
        return true
    }
}
