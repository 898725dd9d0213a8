import FoundationEssentials
import Testing

@testable import StellarCore

@Suite struct LocalizedErrorTests {
    @Test func errorsDescribeThemselves() throws {
        let app = App(name: "a", services: [Service(name: "b", image: "c")])
        let file = try #require(throws: AppFileErrors.self) { try AppFile.parse("{}") }
        let placement = try #require(throws: PlacementErrors.self) { try Placement.assign(app, to: []) }
        let errors: [(any Error)?] = [
            StellarError(.aborted, "why"), file, file.errors[0], placement, placement.errors[0],
            #expect(throws: CronSchedule.ParseError.self) { try CronSchedule("") },
            #expect(throws: ImageReference.ParseError.self) { try ImageReference.parse("") },
            #expect(throws: IPv4Subnet.ParseError.self) { try IPv4Subnet.parse("") },
            #expect(throws: RecordError.self) { try Record(type: .a, name: "", value: "").validate() },
        ]
        for case let error? in errors { #expect((error as? any LocalizedError)?.errorDescription == "\(error)") }
    }
}
