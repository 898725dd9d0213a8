import SeededRandom
import Synchronization

/// Network fault injection.
extension StellarCluster {
    /// Partitions the network by moving each group of nodes to its own bridge. The remaining nodes stay on the common
    /// bridge with the registry.
    package func split(_ sides: [[Node]]) async throws {
        for (number, side) in sides.enumerated() {
            let bridge = "side\(number)"
            try await ip("link", "add", bridge, "type", "bridge")
            try await ip("link", "set", bridge, "up")
            for node in side { try await ip("link", "set", node.port, "master", bridge) }
        }
    }

    /// Drops all packets in one direction, also those that the sender forwards for its containers.
    package func drop(from sender: Node, to receiver: Node) async throws {
        // Adding an existing table or chain changes nothing; a rule is added each time.
        try await nft("add", "table", "bridge", Self.table)
        try await nft("add", "chain", "bridge", Self.table, "lost", "{ type filter hook forward priority 0; }")
        try await nft(
            ["add", "rule", "bridge", Self.table, "lost", "iifname", sender.port, "oifname", receiver.port, "drop"]
        )
    }

    /// Starts counting packets between nodes that carry a container address. Tunnelled packets are not counted.
    package func countContainerPackets() async throws {
        try await nft("add", "table", "bridge", Self.counters)
        try await nft("add", "chain", "bridge", Self.counters, "clear", "{ type filter hook forward priority 0; }")
        for side in ["saddr", "daddr"] {
            try await nft("add", "rule", "bridge", Self.counters, "clear", "ip", side, "172.16.0.0/12", "counter")
        }
    }

    /// The number of packets counted since ``countContainerPackets()`` was called.
    package func containerPackets() async throws -> Int {
        let listed = try await ChildProcess.check(
            "nsenter",
            ["--net=/run/netns/\(hub)", "nft", "list", "table", "bridge", Self.counters]
        )
        let words = listed.split(whereSeparator: \.isWhitespace)
        return zip(words, words.dropFirst()).reduce(0) { $1.0 == "packets" ? $0 + (Int($1.1) ?? 0) : $0 }
    }

    /// Connects all nodes: undoes ``split(_:)``, ``drop(from:to:)`` and ``Node/unplug()``.
    package func heal() async throws {
        try await nft("add", "table", "bridge", Self.table)
        try await nft("delete", "table", "bridge", Self.table)
        for node in nodes { try await node.replug() }
        for number in nodes.indices {
            _ = try await ChildProcess.run("ip", ["-n", hub, "link", "delete", "side\(number)"])
        }
    }

    private static let table = "lost"
    private static let counters = "seen"

    private func ip(_ arguments: String...) async throws {
        try await ChildProcess.check("ip", ["-n", hub] + arguments)
    }

    private func nft(_ arguments: String...) async throws { try await nft(arguments) }

    private func nft(_ arguments: [String]) async throws {
        try await ChildProcess.check("nsenter", ["--net=/run/netns/\(hub)", "nft"] + arguments)
    }
}

extension StellarCluster.Node {
    /// Cuts the node's link at the hub: no packet passes, and the node sees no change of its interface.
    package func unplug() async throws {
        try await ChildProcess.check("ip", ["-n", hub, "link", "set", port, "nomaster", "down"])
    }

    /// Undoes ``unplug()``.
    package func replug() async throws {
        try await ChildProcess.check("ip", ["-n", hub, "link", "set", port, "master", "bridge", "up"])
    }

    /// Unplugs and replugs the node several times, each for a random duration up to `longest`.
    package func flap(_ times: Int, upTo longest: Duration, seed: UInt64) async throws {
        var random = SplitMix64(seed: seed)
        for _ in 0..<times {
            try await unplug()
            try await Task.sleep(for: longest * Double.random(in: 0..<1, using: &random))
            try await replug()
            try await Task.sleep(for: longest * Double.random(in: 0..<1, using: &random))
        }
    }

    /// Simulates a power loss. Kills the host's processes and containers, and discards its network state, mounts and
    /// files under `/run`. Requires one containerd per node.
    package func losePower() async throws {
        kill()
        await containerd?.losePower()
        Leftovers.unmountAll(below: directory)
        TemporaryDirectory.remove(stateDirectory)
        try await ChildProcess.check("ip", ["-n", hub, "link", "delete", port])
        try await ChildProcess.check("ip", ["netns", "delete", namespace])
    }

    /// Boots the host after ``losePower()``. Launches its daemon without waiting for it.
    package func boot() async throws {
        try await plug()
        try await containerd?.start()
        try launch()
    }

    /// A copy of the data directory.
    package struct SavedDisk: Sendable {
        let path: String
    }

    /// Copies the data directory. The daemon must be stopped.
    package func saveDisk() async throws -> SavedDisk {
        let path = "\(directory)/data.\(UInt32.random(in: 0...UInt32.max))"
        try await ChildProcess.check("cp", ["-a", dataDirectory, path])
        return SavedDisk(path: path)
    }

    /// Replaces the data directory with a saved copy. The daemon must be stopped.
    package func restoreDisk(_ saved: SavedDisk) async throws {
        TemporaryDirectory.remove(dataDirectory)
        try await ChildProcess.check("cp", ["-a", saved.path, dataDirectory])
    }

    /// Shifts the node's wall clock. A running daemon is affected only if it was started with a shifted clock.
    /// Otherwise the shift applies from the next start.
    package func shiftClock(by offset: Duration) async throws {
        let clock: ShiftedClock
        if let present = state.withLock({ $0.clock }) {
            clock = present
        } else {
            clock = try await ShiftedClock(directory: directory)
            state.withLock { $0.clock = clock }
        }
        try clock.shift(by: offset)
    }
}
