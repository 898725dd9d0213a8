// Times the main calls of StellarClient on one open connection to the cluster of commands.sh.
// It prints a line for each call, with its name, a tab and its milliseconds.
// Usage: time-client LOGIN-FILE

import Glibc
import StellarClient

func time<Result>(_ name: String, _ call: () async throws -> Result) async throws {
    let start: ContinuousClock.Instant = .now
    _ = try await call()
    print("client.\(name)\t\((.now - start) / .milliseconds(1))")
}

func timeReads(with client: ClusterClient) async throws {
    try await time("connect()") { try await client.connect() }
    try await time("apps()") { try await client.apps() }
    try await time("status(of:)") { try await client.status(of: "shop") }
    try await time("definition(of:)") { try await client.definition(of: "wide") }
    try await time("explain(_:)") { try await client.explain("shop") }
    try await time("history(of:)") { try await client.history(of: "shop") }
    try await time("usage(of:)") { try await client.usage(of: "shop") }
    try await time("jobs()") { try await client.jobs() }
    try await time("secrets()") { try await client.secrets() }
    try await time("volumes()") { try await client.volumes() }
    try await time("images()") { try await client.images() }
    try await time("nodes()") { try await client.nodes() }
    try await time("health()") { try await client.health() }
    try await time("logs(of:)") { for try await _ in client.logs(of: "shop") {} }
    try await time("events()") { for try await _ in client.events() {} }
    try await time("plan(scaling:to:)") { try await client.plan(scaling: "shop.web", to: 2) }
    // The client tests a connection that has been idle for a second.
    try await Task.sleep(for: .seconds(1))
    try await time("status(of:), after a pause") { try await client.status(of: "shop") }
}

func timeChanges(with client: ClusterClient) async throws {
    try await time("exec(_:in:)") { try await client.exec(["true"], in: "shop.db") }
    try await time("scale(_:to:)") { try await client.scale("shop.web", to: 1) }
    try await time("setSecret(_:to:)") { try await client.setSecret("shop.spare", to: Array("value".utf8)) }
    try await time("deleteSecret(_:)") { try await client.deleteSecret("shop.spare") }
    try await time("createVolume(_:)") { try await client.createVolume("shop.spare") }
    try await time("purgeVolume(_:)") { try await client.purgeVolume("shop.spare", acceptingDataLoss: true) }
}

guard CommandLine.arguments.count == 2 else {
    print("usage: time-client LOGIN-FILE")
    exit(2)
}
do {
    try await ClusterClient.withClient(to: .login(file: CommandLine.arguments[1])) { client in
        try await timeReads(with: client)
        try await timeChanges(with: client)
    }
} catch {
    print("time-client: \(error)")
    exit(1)
}
