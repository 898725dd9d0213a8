import FoundationEssentials
import StellarCore
import StellarRuntime
import StellarTestKit
import Testing

/// `HEALTHCHECK` of an image.
@Suite struct HealthCheckDocumentTests {
    private func check(_ text: String) throws -> HealthCheck? {
        let document = #"{"os": "linux", "architecture": "amd64", "config": {"Healthcheck": \#(text)}}"#
        return try ImageConfiguration(parsing: Data(document.utf8), name: "x").healthCheck
    }

    @Test func parsesImageHealthCheck() throws {
        let long = try check(
            #"{"Test": ["CMD", "a", "b"], "Interval": 5000000000, "Timeout": 1000000000, "StartPeriod": 7000000000, "Retries": 4}"#
        )
        let expected = HealthCheck(
            probe: .exec(command: ["a", "b"]),
            interval: .seconds(5),
            timeout: .seconds(1),
            startPeriod: .seconds(7),
            retries: 4
        )
        #expect(long == expected)
        let short = try check(#"{"Test": ["CMD-SHELL", "a || exit 1"]}"#)
        #expect(short == HealthCheck(probe: .exec(command: ["/bin/sh", "-c", "a || exit 1"]), timeout: .seconds(30)))
        // Images are untrusted.
        let odd = try check(
            #"{"Test": ["CMD", "a"], "Interval": 1, "Timeout": -5, "StartPeriod": 9223372036854775807, "Retries": -1}"#
        )
        #expect(
            odd?.interval == .milliseconds(100) && odd?.timeout == .seconds(30) && odd?.startPeriod == .seconds(86_400)
        )
        #expect(odd?.retries == 3)
    }

    @Test(arguments: [
        "null", "{}", #"{"Test": []}"#, #"{"Test": ["NONE"]}"#, #"{"Test": ["CMD"]}"#, #"{"Test": ["x", "y"]}"#,
    ])
    func missingOrInvalidHealthCheckIsNil(_ text: String) throws {
        try expectNil(check(text))
    }
}
