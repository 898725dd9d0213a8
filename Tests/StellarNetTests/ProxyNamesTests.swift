import StellarCore
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarNet

@Suite struct ProxyNamesTests {
    private static let unknown = ProxyTarget(address: IPv4Address(127, 0, 0, 1), port: 1)
    private static let unavailable = ProxyTarget(address: IPv4Address(127, 0, 0, 2), port: 1)
    private static let redirect = ProxyTarget(address: IPv4Address(127, 0, 0, 5), port: 1)
    private static let challenge = ProxyTarget(address: IPv4Address(127, 0, 0, 4), port: 1)
    private static let nobody = ProxyTarget(address: IPv4Address(127, 0, 0, 6), port: 1)
    private static let pages = ProxyNames.Pages(unknown: unknown, unavailable: unavailable, redirect: redirect)
    private static let table: [String: [ProxyTarget]] = [
        "web.test": [target("172.16.0.2:8080"), target("172.16.4.2:8080")], "*.dev.test": [target("172.16.0.3:80")],
        "plain.dev.test": [target("172.16.0.5:80")], "idle.test": [], "safe.test": [target("172.16.0.4:80")],
        "=0a": [target("172.16.0.9:80")], "=0c": [],
    ]

    private static func target(_ text: String) -> ProxyTarget { ProxyTarget(text) ?? unknown }

    /// The replicas in a response, as the proxy dials them.
    private func targets(_ name: String, id: UInt16 = 0) throws -> [ProxyTarget] {
        let query = try queryBytes(name, .srv, id: id, extended: 1232)
        let isSecure = { ["safe.test", "*.dev.test"].contains($0) }
        let bytes = ProxyNames.respond(
            query,
            pages: Self.pages,
            isSecure: isSecure,
            challenge: { $0.hasSuffix("test") && $1 == "-token-" ? Self.challenge : Self.unavailable },
            table: { Self.table[$0] },
            waiting: { _, tryDuration in tryDuration > .seconds(10) ? Self.nobody : nil }
        )
        let message = try DNSMessage(try #require(bytes))
        #expect(message.bytes.count <= 1232 && !message.header.isTruncated)
        return try message.answers.map { record in
            let data = try message.expandedData(of: record)
            let port = UInt16(data[4]) << 8 | UInt16(data[5])
            return try #require(ProxyTarget(dialed: "\(DNSName(wire: Array(data[6...]))).:\(port)"))
        }
    }

    @Test func hostNameResolvesToReplicas() throws {
        let all = Self.table["web.test"] ?? []
        try expectEqual(Set(targets("WEB.test.http.route")), Set(all))
        // Round robin needs the same order in every response.
        for id in UInt16(0)..<4 { try expectEqual(targets("web.test.https.route", id: id), all) }
        try expectEqual(targets(ProxyNames.name(ofTarget: "172-16-4-2.address", port: "8080")), [all[1]])
        try expectEqual(targets("a.dev.test.https.route"), Self.table["*.dev.test"])
        try expectEqual(targets("idle.test.http.route"), [Self.unavailable])
        for name in ["dev.test.http.route", "a.b.dev.test.http.route", "route.http.route", "x.https.route"] {
            try expectEqual(targets(name), [Self.unknown], "\(name)")
        }
        // With HTTPS, requests by HTTP are redirected.
        try expectEqual(targets("safe.test.https.route"), Self.table["safe.test"])
        for host in ["safe.test", "a.dev.test"] { try expectEqual(targets("\(host).http.route"), [Self.redirect]) }
        try expectEqual(targets("plain.dev.test.http.route"), Self.table["plain.dev.test"])
        // If a host name does not use HTTPS, ACME challenges go to the app.
        for host in ["safe.test", "a.dev.test"] {
            try expectEqual(targets(ProxyNames.name(ofChallenge: "-Token-", host)), [Self.challenge])
        }
        try expectEqual(Set(targets("token.web.test.challenge.route")), Set(all))
        // A route of the configuration, which no client can name.
        try expectEqual(targets("0a.path"), Self.table["=0a"])
        try expectEqual(targets("0b.path"), [Self.unavailable])
        // Routes with TLS replicas cannot use the built-in pages, which are plain HTTP.
        try expectEqual(targets("0a.tls.path"), Self.table["=0a"])
        try expectEmpty(targets("0b.tls.path"))
        try expectEmpty(targets("=0a.http.route"))
        try expectEmpty(targets("x.=0a.challenge.route"))
        try expectEmpty(targets("x.route"))
        try expectEqual(targets("x.challenge.route"), [Self.unknown])
        try expectEmpty(targets("route"))
        try expectEmpty(targets("web.test"))
    }

    @Test(arguments: [false, true])
    func routeWithoutReplicasWaitsForItsTryDuration(isTLS: Bool) throws {
        func resolve(_ key: String, seconds: Int) throws -> [ProxyTarget] {
            try targets(ProxyNames.name(ofRoute: key, isTLS: isTLS, tryDuration: .seconds(seconds)))
        }
        let page: [ProxyTarget] = isTLS ? [] : [Self.unavailable]
        try expectEqual(resolve("0a", seconds: 60), Self.table["=0a"])
        try expectEqual(resolve("0c", seconds: 60), [Self.nobody])
        try expectEqual(resolve("0c", seconds: 8), page)
    }

    @Test func targetNameResolvesToEncodedAddress() throws {
        func addresses(_ name: String, _ type: DNSType) throws -> [String] {
            let bytes = ProxyNames.respond(
                try queryBytes(name, type),
                pages: Self.pages,
                isSecure: { _ in false },
                challenge: { _, _ in Self.challenge },
                table: { _ in nil }
            )
            let message = try DNSMessage(try #require(bytes))
            return message.answers.compactMap { IPv4Address(octets: message.bytes[$0.data])?.description }
        }
        try expectEqual(addresses("172-16-0-2.address", .a), ["172.16.0.2"])
        try expectEqual(addresses("172-16-0-2.address", .aaaa), [])
        try expectEqual(addresses("172-16-0-256.address", .a), [])
    }

    /// If there are more replicas than fit, each response lists a different subset.
    @Test func largeReplicaSetsAreRotated() throws {
        let many = (0..<100).map { ProxyTarget(address: IPv4Address(172, 16, 0, UInt8($0)), port: 65_535) }
        var seen: Set<Int> = []
        for id in stride(from: UInt16(0), to: 100, by: 10) {
            let query = try queryBytes(
                "\(String(repeating: "a", count: 60)).test.http.route",
                .srv,
                id: id,
                extended: 1232
            )
            let bytes = ProxyNames.respond(
                query,
                pages: Self.pages,
                isSecure: { _ in false },
                challenge: { _, _ in Self.challenge },
                table: { _ in many }
            )
            let message = try DNSMessage(try #require(bytes))
            #expect(message.answers.count == ProxyNames.maximumRecords && message.bytes.count <= 1232)
            seen.insert(message.answers.count)
        }
        #expect(seen == [ProxyNames.maximumRecords])
    }

    /// Host names come from untrusted clients.
    @Test(arguments: [
        "", ".", "..", "../x", "/etc/passwd", "a/b", ".hidden", "A", "x\0", String(repeating: "a", count: 254),
    ])
    func rejectsUnsafeTableFileNames(host: String) { #expect(!ProxyTable.isFileName(host)) }

    /// The proxy caches its list of replicas, and the daemon writes two files one after the other.
    @Test func aReplicaThatIsJoiningOrHasLeftHasItsVersion() async throws {
        try await TemporaryDirectory.with { directory in
            let table = ProxyTable(directory: "\(directory)/hosts")
            for path in [table.directory, table.versionsDirectory] { try Disk.makeDirectory(path) }
            let targets = (1...4).map { ProxyTarget(address: IPv4Address(172, 16, 0, $0), port: 80) }
            let (old, leaving, new, last) = (targets[0], targets[1], targets[2], targets[3])
            func others(than target: ProxyTarget) -> [ProxyTarget] {
                table.otherVersions(of: "a", than: target.address)
            }
            try table.setVersions([[old, leaving], [new]], of: "a")
            #expect(others(than: old) == [new])
            try table.setVersions([[old], [new]], of: "a")
            try table.setVersions([[old], [new, last]], of: "a")
            try table.set("a", [old, new, last])
            #expect(others(than: leaving) == [new, last] && others(than: new) == [old])
            // A new replica gets the address of the one that left.
            try table.setVersions([[old], [leaving, new]], of: "a")
            #expect(others(than: leaving) == [old] && others(than: last) == [old])
        }
    }

    @Test func theTableIsReadFromFiles() async throws {
        try await TemporaryDirectory.with { folder in
            let table = ProxyTable(directory: folder)
            #expect(table.backends("web.test") == nil)
            try table.set("web.test", Self.table["web.test"])
            #expect(table.backends("web.test") == Self.table["web.test"])
            try table.set("web.test", [])
            #expect(table.backends("web.test") == [])
            let age = try #require(table.age(of: "web.test"))
            #expect(age >= .zero && age < .seconds(60) && table.age(of: "other.test") == nil)
            try table.set("web.test", nil)
            #expect(table.backends("web.test") == nil)
        }
    }
}
