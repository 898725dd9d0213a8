import SeededRandom
package import StellarGossip

/// A deterministic, single-threaded simulation of a gossip cluster, with a simulated network and clocks.
///
/// Nodes run the production membership machine, and every datagram passes through the production codec. A stream is
/// modeled as a single exchange that waits, like TCP, while its link is blocked.
///
/// This file contains the actions available to scenarios. See `+Running` for the event loop and `+Checks` for the
/// guarantees.
package struct GossipSimulation {
    package internal(set) var nodes: [Node] = []
    package var network = SimulatedNetwork() {
        didSet { noteDesign() }
    }
    /// Names for the first nodes. The remaining nodes are named by index, such as `n3`.
    package var names: [String] = []
    package let configuration: GossipTiming
    package let codec: PacketCodec
    /// Nanoseconds since the start.
    package internal(set) var time: Int64 = 0
    /// The events of all nodes about each other.
    package internal(set) var observations: [Observation] = []
    /// Whether to record ``observations``. Disable this for very large clusters to save memory.
    package var keepsObservations = true
    /// Whether to record reports for ``takeReports()``.
    package var keepsReports = false
    var reports: [(node: Int, report: Report)] = []
    package internal(set) var datagrams = 0
    package internal(set) var datagramBytes = 0
    package internal(set) var messages = 0
    /// A digest of the whole run, to compare runs (FNV-1a, a word at a time).
    package internal(set) var trace: UInt64 = 0xCBF2_9CE4_8422_2325
    /// The guarantee checker, or nil to skip checks.
    package var checks: SimulationChecks?

    /// Whether nodes reconnect to lost peers. If `false`, they behave like memberlist nodes.
    package let rejoins: Bool

    var events = EventHeap<Event>()
    var random: SplitMix64
    /// The node index for each address number.
    var nodeOfAddress: [Int] = []
    /// Running attempts to reach a lost peer.
    var attempts: [Int: Rejoin.Attempt] = [:]
    var nextAttempt = 0
    /// nil: the nodes have no store.
    package internal(set) var stores: StoreSimulation?

    /// An event of one node's machine about another node.
    package struct Observation: Sendable, Hashable {
        package enum Kind: UInt8, Sendable { case joined, left, failed, updated, conflict, slept }

        package var time: Int64
        package var node: Int
        package var subject: Int
        package var kind: Kind
    }

    enum Event: Sendable {
        case wake(Int, life: Int)
        /// A datagram between two addresses. It goes to whichever node has the destination address on arrival.
        case datagram(to: Int, from: Int, bytes: [UInt8])
        case exchange(from: Int, life: Int, to: Int, isJoin: Bool, end: Int64, attempt: Int?)
        case streamPing(from: Int, life: Int, to: Int, sequence: UInt32, end: Int64)
        case resume(Int, life: Int)
        /// At this time all nodes must have noticed the crash.
        case noticed(Int, life: Int, crash: Int64)
        /// A transaction is on the disk.
        case disk(Int, life: Int)
        case exchangeOpen(Int)
        case exchangeMessage(Int, end: Int)
        case exchangeOver(Int)
    }

    package init(
        seed: UInt64,
        configuration: GossipTiming = .lan,
        codec: PacketCodec = PacketCodec(),
        rejoins: Bool = true,
        checks: SimulationChecks? = nil
    ) {
        random = SplitMix64(seed: seed)
        self.configuration = configuration
        self.codec = codec
        self.rejoins = rejoins
        self.checks = checks
    }

    package var now: GossipTime { GossipTime(nanoseconds: time) }

    /// The running nodes, including paused ones.
    package var up: [Int] { nodes.indices.filter { nodes[$0].isUp } }

    // MARK: Start, crash, restart

    /// Starts a node that joins another.
    ///
    /// - Parameter rate: the rate of its clock.
    @discardableResult
    package mutating func start(joining peer: Int? = nil, rate: Double = 1) -> Int {
        let index = nodes.count
        var own = SplitMix64(seed: random.next())
        // Clocks start anywhere.
        var clock = SimulatedClock(real: time, local: Int64(own.next() >> 4))
        clock.run(at: rate, from: time)
        let address = newAddress(of: index)
        let machine = machine(index, address, clock, using: &own)
        nodes.append(Node(index: index, address: address, machine: machine, clock: clock, random: own, start: time))
        checks?.started(index)
        begin(index, joining: peer, known: [])
        return index
    }

    private func machine(
        _ index: Int,
        _ address: Int,
        _ clock: SimulatedClock,
        using random: inout SplitMix64
    ) -> MembershipMachine {
        MembershipMachine(
            name: self.name(index),
            endpoint: Self.endpoint(address),
            configuration: configuration,
            codecOverhead: codec.overhead,
            now: GossipTime(nanoseconds: clock.local(time)),
            using: &random
        )
    }

    package mutating func join(_ index: Int, _ peer: Int) {
        exchange(from: index, to: nodes[peer].address, isJoin: true)
    }

    /// Kills a node's process, losing its in-memory state.
    package mutating func crash(_ index: Int) {
        guard nodes[index].isUp else { return }
        nodes[index].isUp = false
        nodes[index].isPaused = false
        nodes[index].waiting = []
        nodes[index].life += 1
        nodes[index].changed = time
        noteCrash(index)
        crashStore(index)
    }

    /// Restarts a crashed node with the peers that it saved.
    package mutating func restart(_ index: Int, joining peer: Int, atNewAddress: Bool = false) {
        let known = savedPeers(index)
        var own = nodes[index].random
        if atNewAddress { nodes[index].address = newAddress(of: index) }
        nodes[index].machine = machine(index, nodes[index].address, nodes[index].clock, using: &own)
        nodes[index].random = own
        nodes[index].isUp = true
        nodes[index].hasLeft = false
        nodes[index].wake = .max
        nodes[index].changed = time
        checks?.started(index)
        begin(index, joining: peer, known: known)
    }

    private mutating func begin(_ index: Int, joining peer: Int?, known: [KnownPeer]) {
        beginStore(index)
        if rejoins {
            beginRejoin(index, declared: peer, known: known)
        } else if let peer {
            join(index, peer)
        }
        drain(index)
    }

    /// A node leaves the cluster; it continues to run.
    package mutating func leave(_ index: Int) {
        let now = localNow(index)
        nodes[index].hasLeft = true
        nodes[index].everLeft = true
        nodes[index].machine.leave(now: now)
        drain(index)
    }

    // MARK: Pauses and clocks

    /// Stops a node as by SIGSTOP: datagrams wait, no timer runs.
    ///
    /// - Parameter duration: after it the node resumes by itself.
    package mutating func pause(_ index: Int, for duration: Duration? = nil) {
        guard nodes[index].isUp, !nodes[index].isPaused else { return }
        nodes[index].isPaused = true
        nodes[index].changed = time
        if let duration { events.insert(.resume(index, life: nodes[index].life), at: time + duration.inNanoseconds) }
    }

    package mutating func resume(_ index: Int) {
        guard nodes[index].isPaused else { return }
        nodes[index].isPaused = false
        notePause(index, time - nodes[index].changed)
        let waiting = nodes[index].waiting
        nodes[index].waiting = []
        nodes[index].wake = .max
        for event in waiting { events.insert(event, at: time) }
        schedule(index)
    }

    /// Moves a node's clock ahead.
    package mutating func stepClock(_ index: Int, by duration: Duration) {
        nodes[index].clock.step(by: duration.inNanoseconds)
        // Its kernel's timers run on the same clock.
        nodes[index].wake = .max
        schedule(index)
    }

    package mutating func update(_ index: Int, metadata: [UInt8]) {
        _ = nodes[index].machine.update(metadata: metadata)
        drain(index)
    }

    /// Replaces a node's machine with an earlier copy, like restoring a VM snapshot. This deliberately violates the
    /// guarantees, in order to test the checks.
    package mutating func setBack(_ index: Int, to machine: MembershipMachine) {
        nodes[index].machine = machine
        drain(index)
    }

    /// Delivers a forged message.
    package mutating func forge(_ message: GossipMessage, at index: Int) {
        let now = localNow(index)
        nodes[index].receive([message], from: Self.endpoint(nodes[index].address), now: now)
        drain(index)
        checkViews(of: index, after: [message])
    }

    // MARK: Names and addresses

    private static let port: UInt16 = 7946

    package func name(_ index: Int) -> String { index < names.count ? names[index] : "n\(index)" }

    /// Returns the index of the node with the given name.
    func index(named name: String) -> Int? {
        guard let index = names.firstIndex(of: name) ?? Int(name.dropFirst()), nodes.indices.contains(index) else {
            return nil
        }
        return index
    }

    private mutating func newAddress(of index: Int) -> Int {
        nodeOfAddress.append(index)
        return nodeOfAddress.count - 1
    }

    /// Address 258 is 10.0.1.2.
    static func endpoint(_ address: Int) -> GossipEndpoint {
        let bytes: [UInt8] = [10, UInt8(address >> 16), UInt8(address >> 8 & 255), UInt8(address & 255)]
        return GossipEndpoint(address: WireAddress(bytes) ?? .none, port: port)
    }

    func address(of endpoint: GossipEndpoint) -> Int? {
        guard let number = endpoint.address.ipv4, endpoint.port == Self.port else { return nil }
        let address = Int(number & 0xFF_FFFF)
        return address < nodeOfAddress.count ? address : nil
    }
}
