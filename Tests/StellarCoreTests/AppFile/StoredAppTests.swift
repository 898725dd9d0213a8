import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct StoredAppTests {
    private func stored(_ members: String) throws -> App {
        let file = #"{"name":"a","services":[{"name":"b","image":"docker.io/library/c:1",\#(members)}]}"#
        return try storeDecoder.decode(App.self, from: JSONEncoder().encode(file))
    }

    private var storeDecoder: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.userInfo = AppFile.embeddedAsText
        return decoder
    }

    private func decoded(_ members: String) throws -> App {
        let file = #"{"name":"a","services":[{"name":"b","image":"docker.io/library/c:1",\#(members)}]}"#
        return try JSONDecoder().decode(App.self, from: Data(file.utf8))
    }

    @Test(arguments: ["Examples/immich.json", "Examples/mastodon.json"])
    func codableUsesTheAppFile(path: String) throws {
        let file = try AppFileDocumentTests.file(path)
        let app = try AppFile.parse(file)
        let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
        encoder.keyEncodingStrategy = .convertToSnakeCase
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        func fields(_ node: JSONNode) -> [String] {
            let members = node.objectMembers?.flatMap { member in fields(member.node).map { "\(member.name).\($0)" } }
            let elements = node.arrayElements?.enumerated().flatMap { index, element in
                fields(element).map { "\(index).\($0)" }
            }
            return (members ?? elements)?.nonEmpty?.sorted() ?? [node.text(indented: false)]
        }
        try expectEqual(fields(AppFile.document(Array(encoder.encode(app)))), fields(AppFile.node(of: app)))
        for text in [file, AppSpec(app).text] { try expectEqual(decoder.decode(App.self, from: Data(text.utf8)), app) }
    }

    @Test func numbersAreExact() throws {
        let app = try decoded(#""resources":{"cpu":0.25,"memory":9223372036854775807,"oom_score_adj":-5}"#)
        #expect(app.services[0].resources.cpuMillis == 250 && app.services[0].resources.memory == UInt64(Int64.max))
        try expectEqual(JSONDecoder().decode(App.self, from: JSONEncoder().encode(app)), app)
    }

    @Test func decodingHasLimits() {
        let deep = String(repeating: "[", count: 70) + String(repeating: "]", count: 70)
        #expect(throws: DecodingError.self) { try decoded(#""labels":\#(deep)"#) }
        let large = String(repeating: "x", count: AppFile.maximumSize)
        #expect(throws: DecodingError.self) { try decoded(#""labels":["\#(large)"]"#) }
    }

    @Test func theStoreKeepsAnAppInOneString() throws {
        let app = try stored(#""replicas":2"#)
        let encoder = JSONEncoder()
        encoder.userInfo = AppFile.embeddedAsText
        let bytes = try encoder.encode(app)
        try expectEqual(JSONDecoder().decode(String.self, from: bytes), AppFile.node(of: app).text(indented: false))
        try expectEqual(storeDecoder.decode([Service].self, from: encoder.encode(app.services)), app.services)
    }

    @Test(arguments: ["Examples/immich.json", "Examples/mastodon.json"])
    func appRoundTripsThroughCodable(path: String) throws {
        let app = try AppFile.parse(AppFileDocumentTests.file(path))
        try expectEqual(JSONDecoder().decode([App].self, from: JSONEncoder().encode([app])), [app])
        try expectEqual(JSONDecoder().decode([Service].self, from: JSONEncoder().encode(app.services)), app.services)
    }

    @Test func limitsAndRulesAcrossFieldsDoNotApply() throws {
        var service = Service(name: "b", image: "docker.io/library/c:1", network: false)
        service.endpoints = [Endpoint(service: "x", port: 1)]
        service.stopGracePeriod = .seconds(25 * 3600)
        service.process.args = Array(repeating: "x", count: AppFile.maximumListLength + 1)
        let app = App(name: "a", services: [service])
        #expect(#expect(throws: AppFileErrors.self) { try app.validate() }?.errors.count == 3)
        try expectEqual(JSONDecoder().decode(App.self, from: JSONEncoder().encode(app)), app)
        try expectEqual(AppFile.decodeStored(AppFile.document(Array(AppSpec(app).text.utf8))), app)
    }

    @Test(arguments: [[""], ["b", "b"]])
    func rejectsEmptyOrDuplicateServiceNames(names: [String]) {
        let app = App(name: "a", services: names.map { Service(name: $0, image: "docker.io/library/c:1") })
        #expect(throws: AppFileErrors.self) { try AppFile.decodeStored(AppFile.node(of: app)) }
    }

    @Test(arguments: [
        #""from_a_later_release":true"#, #""networks":true"#, #""userns":"strict""#,
        #""capabilities":{"drop":["CAP_FUTURE"]}"#, #""process":{"no_new_privileges":true}"#,
    ])
    func rejectsUnknownFieldsAndMalformedValues(members: String) throws {
        try expectEqual(stored(#""networks":["back"]"#).services[0].networks.map(\.name), ["back"])
        #expect(throws: (any Error).self) { try stored(members) }
        #expect(throws: AppFileErrors.self) { try decoded(members) }
    }
}
