import NIOCore
import StellarRPC
import Testing

@testable import StellarAPI

@Suite struct DescriptorsTests {
    @Test func everyServiceOfTheAPIHasADescriptorWithItsImports() throws {
        let index = try ReflectionIndex(StellarAPIDescriptors.files.map { ByteBuffer(bytes: $0) })
        for service in ["Application", "Cluster", "Health", "Nameserver", "Network", "Runtime", "Version"] {
            let area = service.lowercased()
            let file = index.files["stellar/\(area)/v1/\(area).proto"]
            #expect(file != nil, "\(service)")
        }
        #expect(index.file(declaring: "stellar.services.application.v1.Application.Create") != nil)
        #expect(index.file(declaring: "grpc.health.v1.Health.Watch") != nil)
        #expect(index.file(declaring: "grpc.reflection.v1.ServerReflection") != nil)
        #expect(index.file(declaring: "google.protobuf.Empty") != nil)
        for file in index.files.values {
            for dependency in file.dependencies {
                #expect(index.files[dependency] != nil, "\(file.name) imports \(dependency)")
            }
        }
    }

    /// Every method needs a role, documentation and tests, so consider a field of an existing method first.
    @Test func theNumberOfMethodsIsLimited() {
        #expect(APISchema.shared.requests.keys.count { !$0.hasPrefix("/grpc.") } <= 160)
    }

    /// `RequestCheck` does not look inside an `Any`, and does not limit the depth of a recursive message.
    @Test func noRequestCanNestWithoutBound() {
        func isBounded(_ type: String, within outer: Set<String>) -> Bool {
            guard type != "google.protobuf.Any", !outer.contains(type) else { return false }
            let inner = APISchema.shared.messages[type]?.values.compactMap(\.type) ?? []
            return inner.allSatisfy { isBounded($0, within: outer.union([type])) }
        }
        for (path, type) in APISchema.shared.requests { #expect(isBounded(type, within: []), "\(path)") }
    }
}
