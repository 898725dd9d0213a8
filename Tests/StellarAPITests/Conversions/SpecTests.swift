import StellarAPI
import StellarCore
import StellarTestKit
import SwiftProtobuf
import Testing

@Suite struct SpecTests {
    private func request(services: String) -> ApplicationCreateRequest {
        .with { ($0.name, $0.spec) = ("shop", #"{"name": "shop", "services": [\#(services)]}"#) }
    }

    private func errors(_ request: ApplicationCreateRequest) -> String {
        #expect(throws: AppFileErrors.self) { try App(request: request) }?.description ?? ""
    }

    /// A login that is limited to some apps is checked against the request's name.
    @Test(arguments: ["bank", ""])
    func requestNameMustMatchSpec(name: String) {
        var request = request(services: #"{"name": "web", "image": "a"}"#)
        request.name = name
        #expect(errors(request) == #"name: must be "shop", the name in the spec"#)
    }

    @Test func rejectsOversizedSpec() {
        let spaces = String(repeating: " ", count: ApplicationCreateRequest.maximumSpecSize)
        #expect(errors(request(services: spaces)).hasSuffix("the limit is 2097152"))
        let values = String(repeating: "1,", count: ApplicationCreateRequest.maximumSpecValues) + "1"
        #expect(errors(request(services: values)).hasSuffix("more than 50000 values"))
    }

    @Test func tracksServicesWithoutExplicitReplicas() throws {
        let services = """
            {"name": "open", "image": "a"}, {"name": "null", "image": "a", "replicas": null},
            {"name": "one", "image": "a", "replicas": 1}, {"name": "upper", "image": "a", "Replicas": 1},
            {"name": "preferred", "image": "a", "placement_preference": {"replicas": 1}}
            """
        let spec = try AppSpec(request: request(services: services))
        #expect(spec.servicesWithoutReplicas == ["open", "null"])
        try expectEqual(AppSpec(request: ApplicationCreateRequest(spec)), spec)
        try expectEqual(AppSpec(request: ApplicationCreateRequest(spec.app)).servicesWithoutReplicas, [])
    }
}
