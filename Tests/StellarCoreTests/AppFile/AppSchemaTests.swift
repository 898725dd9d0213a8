import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct AppSchemaTests {
    /// Prints `true` or `false` for each of the documents in its arguments.
    private static let validator = """
        import json, sys, jsonschema
        schema = json.load(open(sys.argv[1], encoding="utf-8"))
        jsonschema.Draft7Validator.check_schema(schema)
        schema.pop("allOf", None)
        for text in sys.argv[2:]:
            print(json.dumps(jsonschema.Draft7Validator(schema).is_valid(json.loads(text))))
        """

    /// The documents that the published schema accepts.
    private func accepted(_ documents: [String], by name: String = "app") async throws -> [String] {
        let schema = Checkout.path("Docs/\(name).schema.json")
        let output = try await ChildProcess.check("/usr/bin/python3", ["-c", Self.validator, schema] + documents)
        let verdicts = output.split(separator: "\n")
        #expect(verdicts.count == documents.count)
        return zip(documents, verdicts).filter { $1 == "true" }.map(\.0)
    }

    @Test func thePublishedSchemaIsCurrent() throws {
        let isCurrent = try AppFileDocumentTests.file("Docs/app.schema.json") == AppFile.schema
        #expect(isCurrent, "run: make reference")
    }

    @Test func aFileCanNameItsSchema() throws {
        let members = #""name": "a", "services": [{"name": "b", "image": "c"}]"#
        try expectEqual(AppFile.parse(#"{"$schema": "app.schema.json", \#(members)}"#), AppFile.parse("{\(members)}"))
        #expect(throws: AppFileErrors.self) { try AppFile.parse(#"{"$schema": 1, \#(members)}"#) }
    }

    @Test(.requires(.jsonschema))
    func acceptsTheExamplesAndWhatTheEncoderWrites() async throws {
        func files(in directory: String, suffixes: [String]) throws -> [String] {
            try FileManager.default.contentsOfDirectory(
                atPath: Checkout.path(directory)
            )
            .filter { name in suffixes.contains { name.hasSuffix($0) } }
            .map { try AppFileDocumentTests.file("\(directory)/\($0)") }
        }
        var examples = try files(in: "Examples", suffixes: [".json", ".conf"])
        examples += try AppFileDocumentTests.examples().map { $0.text }
        examples += try examples.map { String(decoding: AppFile.encode(try AppFile.parse($0)), as: UTF8.self) }
        #expect(!examples.isEmpty)
        try await expectEqual(Set(examples).subtracting(accepted(examples)), [])
    }

    /// Compose's own schema is at a URL, so this leaves it out.
    @Test(.requires(.jsonschema))
    func theComposeSchemaChecksTheExtensions() async throws {
        let valid = [
            #"{"services": {"a": {"x-ports": ["a.test:80/https", {"service": "http", "port": 80}], "volumes": ["a:/a"]}}}"#,
            #"{"x-jobs": {"a": {"triggers": {"schedule": "@daily"}, "x-stellar": {"job": {"retries": 2}}}}}"#,
            #"{"volumes": {"a": null, "b": {"x-stellar": {"scope": "replica"}}}, "secrets": {"a": {"x-generate": true}}}"#,
        ]
        let invalid = [
            #"{"services": {"a": {"x-stellar": {"replicas": 2}}}}"#,
            #"{"x-jobs": {"a": {"triggers": {"cron": "@daily"}}}}"#,
            #"{"volumes": {"a": {"x-stellar": {"scope": "node"}}}}"#,
        ]
        try await expectEqual(accepted(valid + invalid, by: "compose"), valid)
    }

    @Test(.requires(.jsonschema))
    func rejectsMistakes() async throws {
        let mistakes = [
            #""instances": 2"#, #""replicas": "2""#, #""replicas": 10001"#, #""pull_policy": "sometimes""#,
            #""lost_after": "30""#, #""process": {"environment": []}"#, #""endpoints": [{"service": "x"}]"#,
            #""endpoints": [{"service": "x", "port": 70000}]"#, #""mounts": [{"type": "tmpfs", "destination": "t"}]"#,
        ]
        let files =
            mistakes.map { #"{"name": "a", "services": [{"name": "b", "image": "c", \#($0)}]}"# } + [
                #"{"name": "a", "services": []}"#, #"{"name": "a", "services": [{"name": "b"}]}"#,
                #"{"name": "A", "services": [{"name": "b", "image": "c"}]}"#,
            ]
        try await expectEqual(accepted(files), [])
        #expect(files.filter { (try? AppFile.parse($0)) != nil } == [])
    }
}
