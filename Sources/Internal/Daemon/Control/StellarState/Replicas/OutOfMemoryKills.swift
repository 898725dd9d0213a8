import StellarPlanning

/// The processes of one service that a node's kernel has killed for lack of memory.
package struct OutOfMemoryKills: StoredValue {
    /// The kernel's counter for one run of a container.
    package struct Reading: StoredValue {
        /// The inode number of the run's cgroup.
        var cgroup: UInt64
        package var kills: UInt32

        package init(cgroup: UInt64, kills: UInt32) {
            self.cgroup = cgroup
            self.kills = kills
        }
    }

    package var total: UInt32 = 0
    /// When the latest kill was noticed, in seconds since 1970.
    package var time: Int64 = 0
    /// The readings that ``total`` includes, by container. They keep a restarted daemon from counting a kill again.
    package var counted: [String: Reading] = [:]

    package init() {}

    /// Counts the kills that are new in `reading`, and returns their number.
    package mutating func add(_ reading: Reading, of container: String, now: Int64) -> UInt32 {
        var known: UInt32 = 0
        if let last = counted[container], last.cgroup == reading.cgroup { known = last.kills }
        guard reading.kills > known else { return 0 }
        counted[container] = reading
        total &+= reading.kills - known
        time = now
        return reading.kills - known
    }
}
