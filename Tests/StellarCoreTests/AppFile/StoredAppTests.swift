import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct StoredAppTests {
    private func stored(_ members: String) throws -> App {
        let file = #"{"name":"a","services":[{"name":"b","image":"docker.io/library/c:1",\#(members)}]}"#
        return try JSONDecoder().decode(App.self, from: JSONEncoder().encode(file))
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
    }
}
