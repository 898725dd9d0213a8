import Logging
import StellarAPI
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import StellarDaemon

struct MethodRuleTests {
    @Test func methodsAreTreatedAsRecorded() throws {
        let rules = Dictionary(uniqueKeysWithValues: MethodRule.all.map { (Self.name(of: $0.method), $0) })
        for line in recordedMethods.split(separator: "\n") {
            let rule = try #require(rules[String(line.prefix { $0 != " " })], "\(line)")
            try expectEqual(Self.line(of: rule), String(line))
        }
    }

    @Test func lookingForAnImageIsNoEvent() async throws {
        let start = ImagesPushStart.with { $0.name = "site" }
        for method in [StellarMethods.Images.lookUp, StellarMethods.Images.versions] {
            try await expectEqual(Self.events(calling: method, with: start), [])
        }
    }

    @Test func aChangeIsAnEventIfItSucceeds() async throws {
        let (method, request) = (StellarMethods.Volumes.purge, VolumePurgeRequest.with { $0.name = "shop.data" })
        let events = try await Self.events(calling: method, with: request)
        #expect(events == ["cluster purged data of volume shop.data (by admin alice)"])
        try await expectEqual(Self.events(calling: method, with: request, failing: .cancelled), [])
    }

    @Test func aDownloadIsAnEventEvenIfItIsCutShort() async throws {
        let (method, request) = (StellarMethods.Volumes.backup, VolumeBackupRequest.with { $0.name = "shop.data" })
        try await expectEqual(Self.events(calling: method, with: request, failing: .cancelled).count, 1)
        try await expectEqual(Self.events(calling: method, with: request, failing: .notFound), [])
    }

    /// The texts of the events that an admin's call leaves.
    private static func events<Request: Message>(
        calling method: RPCMethod,
        with request: Request,
        failing code: RPCCode? = nil
    ) async throws -> [String] {
        let handler = RPCMethodHandler.unary(method) { (_: Request, _) -> Google_Protobuf_Empty in
            if let code { throw RPCError(code, "failed") }
            return Google_Protobuf_Empty()
        }
        let texts = Mutex<[String]>([])
        let events = EventLog { line in
            let text = String(decoding: EventLog.parse(ArraySlice(line.utf8)).text, as: UTF8.self)
            texts.withLock { $0.append(text) }
        }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let dispatcher = RPCDispatcher(
            services: [RPCService(name: method.service, methods: [handler])],
            authorizer: ClusterAuthorizer(cluster: "c", isRevoked: { _, _ in false }, events: events, logger: logger),
            requestCheck: RequestCheck()
        )
        let caller = Caller.bearer(.init(client: "", server: ""), identity: "stellar://c/admin/alice")
        do {
            try await dispatcher.call(method, message: request, as: caller) { (_: Google_Protobuf_Empty) in }
        } catch let error as RPCError where error.code == code {}
        return texts.withLock { $0 }
    }

    // MARK: The form of the record

    private static func name(of method: RPCMethod) -> String {
        guard !method.service.hasPrefix("grpc.") else { return "\(method.service)/\(method.name)" }
        let prefix = method.service.hasPrefix("io.stellar.peer.") ? "Peer" : ""
        return "\(prefix)\(method.service.split(separator: ".").last ?? "")/\(method.name)"
    }

    private static func line(of rule: MethodRule) throws -> String {
        var words = [name(of: rule.method)]
        if case .role(let role) = rule.access { words.append(role.rawValue) } else { words.append("everyone") }
        switch rule.retiredAnswer {
        case .serves: break
        case .refusesRead: words.append("retired=read")
        case .refusesChange: words.append("retired=change")
        }
        if let event = rule.effect.event { words.append("'\(event)'") }
        if case .downloads = rule.effect { words.append("download") }
        var subject = ""
        if let value = rule.subject {
            subject = try sample(of: value)
            words.append("subject=\(subject)")
        }
        switch rule.scope {
        case .cluster: break
        case .open: words.append("open")
        case .subject: words.append("apps=\(subject)")
        case .named(let names): words.append("apps=" + (try sample(of: names).joined(separator: ",")))
        }
        if rule.filter != nil { words.append("filtered") }
        let flags: [MethodRule.Flag] = [
            .freesSpace, .warnsInMinority, .quietWithoutSubject, .quietWithBearerToken, .quietOnUnixSocket, .oftenIdle,
        ]
        words += flags.filter { rule.flags.contains($0) }.map { "\($0)" }
        let isQuery = rule.access == .everyone || rule.access == .role(.view)
        #expect(isQuery || rule.mayCarrySecret, "\(rule.method)")
        if isQuery, rule.mayCarrySecret { words.append("verifiesNode") }
        return words.joined(separator: " ")
    }

    /// Reads a value from a request that has each of these fields that its type knows.
    private static func sample<Value>(of value: RequestValue<Value>) throws -> Value {
        var fields = [#""name": "name.part""#, #""names": ["names"]"#, #""port": 80"#, #""dryRun": true"#]
        fields.append(#""change": "DRAIN""#)
        fields += ["node", "host", "registry", "image", "app"].map { "\"\($0)\": \"\($0)\"" }
        fields += ["create", "scale", "delete", "rollback"].map { "\"\($0)\": {\"name\": \"\($0)\"}" }
        var bytes: [UInt8] = []
        for field in fields {
            guard let part = try? value.requestType.init(jsonString: "{\(field)}") else { continue }
            let encoded: [UInt8] = try part.serializedBytes()
            bytes += encoded
        }
        let found = value.value(in: try value.requestType.init(serializedBytes: bytes))
        return try #require(found)
    }
}
