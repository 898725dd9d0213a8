import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarCLI

struct DeployBuildTests {
    /// The new port makes the preparation ask for a plan.
    @Test func aPlanListsTheBuildsAndIsNotRepeatedBeforeThem() async throws {
        let old = App(name: "shop", services: [Service(name: "web", image: "nginx")])
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) in
                    ApplicationGetResponse.with {
                        $0.application.version = 1
                        $0.application.definition = ApplicationCreateRequest(AppSpec(old))
                    }
                },
                daemon.accepts(StellarMethods.Application.plan, ApplicationPlanRequest.self),
                daemon.accepts(StellarMethods.Images.platforms, Google_Protobuf_Empty.self),
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                let file = "name: shop\nservices:\n  web:\n    build: .\n    ports: ['8080:80']\n"
                try TemporaryDirectory.write(file.utf8, to: "\(directory)/compose.yaml")
                var options = DeployOptions()
                options.acceptedRisks = Set(DeployRisk.Kind.allCases)
                options.builds = .using { builds, _ in
                    builds.map { PushResult(name: $0.image, digest: "", totalBytes: 0, sentBytes: 0) }
                }
                try await ClusterClient.withClient(to: .address(address)) { client in
                    var deployment = try await client.prepare(ComposeProject(directory: directory), options: options)
                    let unbuilt = deployment
                    try await deployment.upload()
                    #expect(daemon.requests.count { $0.hasPrefix("Plan") } == 1)

                    let image = try #require(unbuilt.builds.first).image
                    let json = try await unbuilt.plan().jsonText().filter { !$0.isWhitespace }
                    #expect(json.contains(#""builds":["\#(image)"]"#))
                }
            }
        }
    }
}
