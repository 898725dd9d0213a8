import StellarLimits
import Testing

struct ConnectionTableTests {
    private func table(_ hosts: [String], busy: Set<Int> = []) -> ConnectionTable<Int> {
        var table = ConnectionTable<Int>(limit: hosts.count)
        for (id, host) in hosts.enumerated() {
            #expect(table.add(id, from: host, isBusy: { busy.contains(id) }) == .free)
        }
        return table
    }

    @Test func evictsOldestIdleConnectionOfLargestHost() {
        var table = table(["a", "b", "b", "b"], busy: [1])
        #expect(table.add(9, from: "c", isBusy: { false }) == .inPlace(of: 2))
        #expect(table.count == 4)
        // Also for a host that has the most itself.
        #expect(table.add(10, from: "b", isBusy: { false }) == .inPlace(of: 3))
    }

    /// All connections of the largest host are busy.
    @Test func evictsIdleConnectionsBeforeBusyOnes() {
        var table = table(["a", "a", "a", "b"], busy: [0, 1, 2])
        #expect(table.add(9, from: "c", isBusy: { true }) == .inPlace(of: 3))
        // A host cannot evict a connection of a host that has fewer.
        var other = self.table(["a", "a", "a", "b"], busy: [0, 1, 2])
        #expect(other.add(9, from: "a", isBusy: { true }) == .refused)
    }

    @Test func evictsBusyConnectionOnlyForSmallerHost() {
        var table = table(["b", "b", "b"], busy: [0, 1, 2])
        #expect(table.add(9, from: "b", isBusy: { true }) == .refused)
        #expect(table.add(10, from: "c", isBusy: { true }) == .inPlace(of: 0))
        #expect(table.add(11, from: "c", isBusy: { true }) == .refused)
    }

    @Test func closingConnectionFreesCapacity() {
        var table = table(["a", "a"], busy: [0, 1])
        table.remove(0)
        table.remove(0)
        #expect(table.add(9, from: "a", isBusy: { false }) == .free)
    }

    @Test func strangersOnManyHostsNeverEvictMembers() {
        var table = table(["node", "node", "node", "a", "b", "c", "d", "e"])
        for id in 0..<3 { table.markMember(id) }
        for id in 10..<100 {
            let admission = table.add(id, from: "\(id)", isBusy: { false })
            #expect(![.refused, .inPlace(of: 0), .inPlace(of: 1), .inPlace(of: 2)].contains(admission))
        }
    }
}
