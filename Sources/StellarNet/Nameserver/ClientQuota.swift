import StellarCore

/// Shares a limited resource, such as sockets, so that no client can starve the others.
///
/// A client may hold only as much as is still free. One client thus gets half, and `n` greedy ones leave `1/(n+1)` for the
/// rest (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998).
struct ClientQuota {
    private var free: Int
    private var held: [IPv4Address?: Int] = [:]

    init(limit: Int) { free = limit }

    /// - Parameter client: The client's address, or nil for the daemon itself.
    /// - Returns: False if the client has its share.
    mutating func take(_ client: IPv4Address?) -> Bool {
        guard held[client, default: 0] < free else { return false }
        held[client, default: 0] += 1
        free -= 1
        return true
    }

    mutating func giveBack(_ client: IPv4Address?) {
        guard let number = held[client] else { return }
        held[client] = number > 1 ? number - 1 : nil
        free += 1
    }
}
