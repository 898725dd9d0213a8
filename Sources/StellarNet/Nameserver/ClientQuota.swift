import StellarCore

/// Limits concurrent use of a resource, such as connections, both in total and per client, so that one client cannot
/// starve the others.
struct ClientQuota {
    private let limit: Int
    private let limitOfOne: Int
    private var held: [IPv4Address: Int] = [:]
    private(set) var count = 0

    init(limit: Int, ofOne: Int) { (self.limit, limitOfOne) = (limit, ofOne) }

    /// - Parameter client: The client's address, or nil for the daemon itself, which has no per-client limit.
    /// - Returns: False if a limit is reached.
    mutating func take(_ client: IPv4Address?) -> Bool {
        guard count < limit else { return false }
        if let client {
            guard held[client, default: 0] < limitOfOne else { return false }
            held[client, default: 0] += 1
        }
        count += 1
        return true
    }

    mutating func giveBack(_ client: IPv4Address?) {
        count -= 1
        guard let client, let number = held[client] else { return }
        held[client] = number > 1 ? number - 1 : nil
    }
}
