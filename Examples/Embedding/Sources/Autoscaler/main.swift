// Scales a service so that each replica uses about the given share of a CPU core. It keeps going if a node fails.
// Usage: Autoscaler LOGIN-FILE APP.SERVICE CORES-PER-REPLICA MAXIMUM-REPLICAS INTERVAL-SECONDS

import Glibc
import StellarClient
import StellarCore

func log(_ text: String) {
    print(text)
    fflush(nil)
}

struct Autoscaler {
    /// Load often comes back, so scale down only to the most that this many rounds have needed.
    static let memory = 3

    let client: ClusterClient
    let service: String
    let target: Double
    let maximum: Int
    var previous: [ReplicaResourceUsage] = []
    var needs: [Int] = []

    /// The cores that each replica has used since the last round. One that has just started or is unreachable has no figure.
    mutating func measure() async throws -> [Double] {
        let current = try await client.usage(of: service).knownItems
        defer { previous = current }
        return current.compactMap { new in
            guard let old = previous.first(where: { $0.id == new.id && $0.node == new.node }),
                old.clock < new.clock, old.cpuTime <= new.cpuTime
            else { return nil }
            return (new.cpuTime - old.cpuTime) / (new.clock - old.clock)
        }
    }

    mutating func step() async throws {
        let status = try await client.status(of: String(service.prefix { $0 != "." }))
        let count = status.replicas.count { "\($0.id.app).\($0.id.service)" == service }
        let loads = try await measure()
        // A rolling update has extra replicas, and a stopped service must stay stopped.
        guard !loads.isEmpty, [.healthy, .unready].contains(status.state) else { return }
        let needed = Int(min(max((loads.reduce(0, +) / target).rounded(.up), 1), Double(maximum)))
        needs = (needs + [needed]).suffix(Self.memory)
        let wanted = needs.max() ?? needed
        let mayShrink = needs.count == Self.memory && loads.count == count
        guard wanted > count || wanted < count && mayShrink else { return }
        try await client.scale(service, to: wanted)
        log("scaled \(service) from \(count) to \(wanted)")
    }
}

let arguments = CommandLine.arguments
guard arguments.count == 6, let target = Double(arguments[3]), target > 0, let maximum = Int(arguments[4]), maximum > 0,
    let interval = UInt32(arguments[5])
else {
    log("usage: Autoscaler LOGIN-FILE APP.SERVICE CORES-PER-REPLICA MAXIMUM-REPLICAS INTERVAL-SECONDS")
    exit(1)
}

do {
    try await ClusterClient.withClient(to: .login(file: arguments[1])) { client in
        var autoscaler = Autoscaler(client: client, service: arguments[2], target: target, maximum: maximum)
        while true {
            // Each round starts from the cluster's state, so it does not matter whether a failed change took effect.
            do { try await autoscaler.step() } catch { log("error: \(error)") }
            try await Task.sleep(for: .seconds(interval))
        }
    }
} catch {
    log("\(error)")
    exit(1)
}
