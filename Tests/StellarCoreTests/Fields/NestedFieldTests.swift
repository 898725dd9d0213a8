import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct NestedFieldTests {
    private func propertiesWithoutRow<Object>(_ table: ObjectTable<Object>) -> [String] {
        let rows = table.rows.compactMap(\.keyPath).map { "\($0)" }
        return Mirror(reflecting: Object.blank).children.compactMap(\.label)
            .filter { name in !rows.contains { $0.hasSuffix(".\(name)") } }.map { "\(Object.self).\($0)" }
    }

    @Test func everyStoredPropertyHasARow() {
        let found: [[String]] = [
            propertiesWithoutRow(Service.Process.table), propertiesWithoutRow(Mount.table),
            propertiesWithoutRow(Volume.table), propertiesWithoutRow(StandbyPolicy.table),
            propertiesWithoutRow(Endpoint.table), propertiesWithoutRow(Endpoint.HTTP.table),
            propertiesWithoutRow(Endpoint.HTTP.ForwardAuth.table), propertiesWithoutRow(PublishedPort.table),
            propertiesWithoutRow(PlacementPreference.table), propertiesWithoutRow(ServiceNetwork.table),
            propertiesWithoutRow(RestartPolicy.table), propertiesWithoutRow(UpdatePolicy.table),
            propertiesWithoutRow(Resources.table), propertiesWithoutRow(Reservations.table),
            propertiesWithoutRow(HealthCheck.table), propertiesWithoutRow(Capabilities.table),
            propertiesWithoutRow(LogLimits.table), propertiesWithoutRow(PreStartStep.table),
            propertiesWithoutRow(JobPolicy.table), propertiesWithoutRow(ServiceFile.table),
            propertiesWithoutRow(SecretFile.table), propertiesWithoutRow(ImageBuild.table),
            propertiesWithoutRow(BackupPolicy.Commands.table), propertiesWithoutRow(HealthCheck.Timing.table),
        ]
        // The rows `tls`, `destination` and `port` reach these through another key path. The last one is never encoded.
        let exempt: Set<String> = [
            "HTTP.tls", "HTTP.certificate", "SecretFile.destination", "PublishedPort.place", "PublishedPort.ports",
            "PublishedPort.containerPort", "PublishedPort.transport", "HealthCheck.isReadinessOnly",
        ]
        #expect(Set(found.joined()).subtracting(exempt) == [], "add a row to the type's table in Fields/Nested")
        let objects = ServiceField.all.flatMap(\.row.outlines).flatMap(\.flattened).filter {
            !$0.outline.members.isEmpty
        }
        #expect(found.count == objects.count, "list the new table in this test")
    }

    @Test func theEncodingAndTheHashesAreThoseOfEarlierVersions() throws {
        let app = try AppFile.parse(NestedFieldSample.text)
        try expectEqual(
            AppFile.node(of: app).text(indented: false),
            AppFile.document(Array(NestedFieldSample.text.utf8)).text(indented: false)
        )
        #expect(app.services.map { SpecificationHash(of: $0).description } == NestedFieldSample.hashes)
    }

    @Test func aMemberIsInTheSampleOrHasALevel() throws {
        let services = try #require(AppFile.document(Array(NestedFieldSample.text.utf8))["services"])
        let unknown = ServiceField.all.flatMap(\.row.outlines).flatMap(\.flattened).filter { path, outline in
            // No node ever gets a `build`.
            path.count > 1 && path[0] != "build" && outline.level == nil && !services.hasMember(at: path[...])
        }
        // That member is encoded as the service's own `replicas`.
        #expect(unknown.map(\.path) == [["placement_preference", "replicas"]], "give the new row a level")
    }

    @Test func theRolesOfMembersApplyToTheirService() throws {
        let db = try #require(AppFile.parse(NestedFieldSample.text).service(named: "db"))
        let settings = db.privilegedSettings().map { "\($0.field): \($0.description)" }
        #expect(
            settings == ["volumes: a mount at /sys/conf", "files: a mount at /dev/b", "secrets: a mount at /proc/two"]
        )
    }

    @Test func oneRowGivesAMemberItsFormatRoleVisibilityAndLevel() throws {
        let row = Field<PreStartStep>(
            "login",
            \.user,
            summary: "The login.",
            format: .optional(.anyText),
            role: .admin,
            visibility: .secret,
            level: 3
        )
        let table = ObjectTable<PreStartStep>("a step", rows: [row])
        let field = ServiceField(
            "steps",
            \.preStart,
            summary: "",
            format: .list(of: table) { _, _ in nil },
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        )
        let document = try AppFile.document(Array(#"{"login":"me"}"#.utf8))
        var decoder = AppDecoder()
        let decoded = table.decode(DocumentReader.Place(node: document, path: ""), with: &decoder)
        var service = Service.blank
        service.preStart = [.blank, try #require(decoded)]
        #expect(AppFile.node(of: service, fields: [field]).text(indented: false) == #"{"steps":[{},{"login":"me"}]}"#)

        let schema = JSONNode(field.schema.value)
        #expect(schema["items"]?["properties"]?["login"]?["description"]?.scalar == "The login.")
        #expect(schema["x-role"]?.scalar == "varies" && field.row.privileges(service, []) == ["login"])
        let added = try #require(field.addedSettings.first)
        #expect(added.name == "steps.login" && added.level == 3 && added.isUsed(service))
        field.row.redact(&service, .secrets)
        #expect(service.preStart == [.blank, .blank] && !added.isUsed(service))
    }
}
