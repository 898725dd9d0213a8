import StellarTestKit
import Testing

struct FailureReportTests {
    @Test func eventuallyDoesNotAcceptFalse() async throws {
        await #expect(throws: NeverHappened.self) { try await eventually(within: .zero) { false } }
        await #expect(throws: NeverHappened.self) { try await eventually(within: .zero) { ["text"].first?.isEmpty } }
        var attempts = 0
        try await eventually {
            attempts += 1
            return attempts == 3
        }
        #expect(attempts == 3)
    }

    @Test func expectationsFailWithTheActualValue() async throws {
        let (number, result) = (6 * 7, try await ChildProcess.run("expr", ["6", "*", "7"]))
        let failing: [() throws -> Void] = [
            { expectEqual(number, 1) }, { expectNotEqual(number, number) }, { expectOrder(number, <, 1) },
            { expectNil(number) }, { expectNotNil(Int?.none, "\(number)") }, { expectEmpty([number]) },
            { expectValue(number) { $0 == 1 } }, { expectStatus(result, 1) }, { try requireEqual(number, 1) },
            { try requireStatus(result, 1) },
        ]
        for check in failing {
            withKnownIssue {
                try? check()
            } matching: {
                "\($0)".contains("42")
            }
        }
    }

    @Test func aFailedExpectationShowsTheLogs() async {
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
            try await TemporaryDirectory.with { directory in
                for name in ["passing", "failing"] {
                    try TemporaryDirectory.write("a line of \(name)".utf8, to: "\(directory)/\(name)")
                }
                try await FailureLogs.showing(["\(directory)/passing"]) {}
                await withKnownIssue {
                    try await FailureLogs.showing(["\(directory)/failing"]) { #expect(directory.isEmpty) }
                }
            }
        }
        let output = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(output.contains("a line of failing") && !output.contains("a line of passing"), "\(output)")
    }
}
