import NIOCore
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

/// The API validates requests as sctl does. A rejected request names the invalid field and leaves nothing behind.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct RawClientTests {
    private typealias Request = ApplicationCreateRequest

    private func withClient(_ host: TestHost, _ body: (APIClient) async throws -> Void) async throws {
        let client = RPCClient(address: .unix(path: "\(host.stateDirectory)/stellar.sock"))
        do {
            try await body(APIClient(client))
        } catch {
            await client.close()
            throw error
        }
        await client.close()
    }

    private static let web = service()

    /// A service in the format of the app file, with additional members.
    private static func service(
        name: String = "web",
        image: String = "127.0.0.1:1/never:pulled",
        _ members: String...
    ) -> String {
        "{" + ([#""name": "\#(name)", "image": "\#(image)""#] + members).joined(separator: ", ") + "}"
    }

    private static func request(name: String = "raw", labels: String = "", services: [String] = [web]) -> Request {
        let spec = #"{"name": "\#(name)", "labels": [\#(labels)], "services": [\#(services.joined(separator: ", "))]}"#
        return .with { ($0.name, $0.spec) = (name, spec) }
    }

    /// A request whose service has these additional members.
    private static func spec(_ members: String) -> Request { request(services: [service(members)]) }

    private static func endpoint(_ members: String) -> Request {
        spec(#""endpoints": [{"service": "http", \#(members)}]"#)
    }

    /// Invalid requests, and the field path at the start of a line of the response.
    private static let invalid: [(Request, String)] = [
        (request(name: ""), "name: "),
        (request(name: "Not A Label"), "name: "),
        (request(name: "../../etc"), "name: "),
        (request(name: String(repeating: "a", count: 64)), "name: "),
        (request(labels: #""no equals sign""#), "labels[0]: "),
        (request(services: [service(name: "a.b")]), "services[0].name: "),
        (request(services: [service(name: "")]), "services[0].name: "),
        (request(services: [web, web]), "services[1].name: "),
        (
            request(
                name: String(repeating: "a", count: 40),
                services: [service(name: String(repeating: "b", count: 40))]
            ),
            "services[0].name: "
        ),
        (request(services: [service(image: "")]), "services[0].image: "),
        (request(services: [service(image: "UPPER/case image")]), "services[0].image: "),
        (spec(#""replicas": 18446744073709551615"#), "services[0].replicas: "),
        (spec(#""process": {"env": ["NOVALUE"]}"#), "services[0].process.env[0]: "),
        (spec(#""process": {"args": ["a\u0000b"]}"#), "services[0].process.args[0]: "),
        (spec(#""process": {"workdir": "relative"}"#), "services[0].process.workdir: "),
        (spec(#""capabilities": {"add": ["CAP_NONE_SUCH"]}"#), "services[0].capabilities.add[0]: "),
        (
            spec(#""mounts": [{"type": "bind", "source": "/a", "destination": "b"}]"#),
            "services[0].mounts[0].destination: "
        ),
        (spec(#""restart": {"condition": "9"}"#), "services[0].restart"),
        (spec(#""health_check": {"type": "9"}"#), "services[0].health_check"),
        (spec(#""stop_grace_period": "-1s""#), "services[0].stop_grace_period: "),
        (spec(#""stop_grace_period": "9223372036854775807s""#), "services[0].stop_grace_period: "),
        (endpoint(#""protocol": "tcp", "port": 0"#), "services[0].endpoints[0].port: "),
        (endpoint(#""protocol": "tcp", "port": 70000"#), "services[0].endpoints[0].port: "),
        (endpoint(#""protocol": 7, "port": 80"#), "services[0].endpoints[0].protocol: "),
    ]

    @Test func invalidAppsAreRejectedWithFieldPath() async throws {
        try await TestHost.with { host in
            let before = try await host.leftovers()
            try await withClient(host) { client in
                for (request, path) in Self.invalid {
                    let error = await #expect(throws: RPCError.self, "\(path)") {
                        try await client.application.create(request) { _ in }
                    }
                    #expect(error?.code == .invalidArgument, "\(path): \(String(describing: error))")
                    let lines = error?.message.split(separator: "\n") ?? []
                    #expect(lines.contains { $0.hasPrefix(path) }, "\(path): \(String(describing: error))")
                }
                // A response lists all errors, not only the first.
                let service = Self.service(image: "", #""process": {"env": ["x"]}"#)
                let many = Self.request(name: "", services: [service])
                let error = await #expect(throws: RPCError.self) {
                    try await client.application.create(many) { _ in }
                }
                #expect(error?.message.split(separator: "\n").count == 3, "\(String(describing: error))")
                let apps = try await client.application.list()
                #expect(apps.isEmpty)
            }
            try await expectEqual(host.leftovers(), before)
        }
    }

    /// An address allocated to such an ID would never be freed, and such a record would shadow a public DNS name for
    /// all containers.
    @Test func invalidIDsAndPublicDNSNamesAreRejected() async throws {
        try await TestHost.with { host in
            try await withClient(host) { client in
                for id in ["../../etc", "", "a/b", String(repeating: "a", count: 77)] {
                    let error = await #expect(throws: RPCError.self) {
                        _ = try await client.network.allocateIP(.with { $0.id = id })
                    }
                    #expect(error?.code == .invalidArgument, "\(id)")
                }
                let record = NameserverRecord.with { ($0.type, $0.value) = (.a, "10.0.0.1") }
                for name in ["www.example.com", "*.com", "localhost"] {
                    let error = await #expect(throws: RPCError.self) {
                        try await client.nameserver.create(name, [record])
                    }
                    #expect(error?.code == .failedPrecondition, "\(name)")
                }
                try await client.nameserver.create("com", [record])
            }
        }
    }

    @Test func everyMethodRefusesUndecodableBytes() async throws {
        try await TestHost.with { host in
            try await withClient(host) { client in
                let garbage = ByteBuffer(bytes: [0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F])
                for method in [
                    StellarMethods.Application.create, StellarMethods.Application.delete,
                    StellarMethods.Application.get, StellarMethods.Application.restart,
                    StellarMethods.Images.pull, StellarMethods.Nameserver.create, StellarMethods.Network.allocateIP,
                ] {
                    let error = await #expect(throws: RPCError.self, "\(method)") {
                        try await client.rpc.unary(method, garbage)
                    }
                    #expect(error?.code == .invalidArgument, "\(method): \(String(describing: error))")
                }
                let unknown = await #expect(throws: RPCError.self) {
                    try await client.rpc.unary(RPCMethod("stellar.services.none.v1.None", "Nothing"), garbage)
                }
                #expect(unknown?.code == .unimplemented)
                _ = try await client.version()
            }
        }
    }

    @Test func recordsAreValidated() async throws {
        try await TestHost.with { host in
            try await withClient(host) { client in
                for (name, value) in [
                    ("", "10.0.0.1"), ("x.stellar", ""), (String(repeating: "a.", count: 127), "1.1.1.1"),
                ] {
                    var record = NameserverRecord()
                    (record.type, record.name, record.value) = (.a, name, value)
                    var request = NameserverCreateRequest()
                    (request.name, request.records) = (name, [record])
                    let error = await #expect(throws: RPCError.self, "\(name)") {
                        _ = try await client.rpc.unary(
                            StellarMethods.Nameserver.create,
                            request,
                            returning: NameserverCreateRequest.self
                        )
                    }
                    #expect(error?.code == .invalidArgument, "\(name): \(String(describing: error))")
                }
            }
        }
    }
}
