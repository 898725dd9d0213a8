import StellarCore
import Testing

@Suite struct LinterAPITests {
    private func app(_ services: String, labels: String = "") throws -> App {
        try AppFile.parse(#"{"name": "a", "labels": [\#(labels)], "services": [\#(services)]}"#)
    }

    @Test func differenceListsServicesAndFields() throws {
        let same = #"{"name": "same", "image": "c"}"#
        let old = try app(
            #"\#(same), {"name": "old", "image": "c"}, {"name": "web", "image": "c", "process": {"env": ["A=1"]}}"#
        )
        let new = try app(
            #"{"name": "web", "image": "c", "replicas": 2, "process": {"env": ["A=2"]}}, {"name": "new", "image": "c"}, \#(same)"#,
            labels: #""team=x""#
        )
        func lines(_ changes: [FieldChange]) -> [String] {
            changes.map { "\($0.field) \($0.old ?? "-") \($0.new ?? "-")" }
        }
        let difference = new.difference(from: old)
        #expect(difference.addedServices == ["new"] && difference.removedServices == ["old"] && !difference.isEmpty)
        #expect(
            difference.changedServices.mapValues(lines) == ["web": ["process.env.A (secret) (secret)", "replicas - 2"]]
        )
        #expect(lines(difference.changedFields) == [#"labels.team - "x""#])
        var reordered = new
        reordered.services.reverse()
        #expect(reordered.difference(from: new).isEmpty)
    }

    @Test(arguments: ["name: a", "# shop\nname: a", "---\nname: a", "\u{FEFF}\n\"name\": a", "%YAML 1.2"])
    func yamlGetsAnErrorThatNamesTheLoader(text: String) {
        let errors = #expect(throws: AppFileErrors.self) { try AppFile.parse(text) }
        #expect(errors?.description.contains("ComposeProject(file:)") == true)
        #expect(
            #expect(throws: AppFileErrors.self) { try AppFile.parse("{" + text) }?.description.contains("YAML") == false
        )
    }

    @Test func privilegedSettingsNameTheirFields() {
        var service = Service(name: "b", image: "c")
        #expect(service.privilegedSettings().isEmpty)
        service.networkMode = .host
        service.mounts = [Mount(source: "/srv", destination: "/srv")]
        #expect(Set(service.privilegedSettings().map(\.field)) == ["mounts", "network"])
        #expect(service.privilegedSettings(allowedMounts: ["/srv"]).map(\.description) == ["the host network"])
    }
}
