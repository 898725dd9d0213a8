import StellarRPC
import Testing

@testable import StellarCLI

@Suite("Errors as they are printed")
struct FailureTests {
    @Test("A daemon error is printed without the RPC prefix")
    func remote() {
        let failure = Failure(RPCError(.notFound, "application x not found"))
        #expect(failure.text == "Error: application x not found")
        #expect(failure.status == .notFound)
    }

    @Test(
        "Codes and exit codes",
        arguments: [
            (RPCCode.notFound, SctlExit.notFound), (.unavailable, .unavailable), (.deadlineExceeded, .timedOut),
            (.alreadyExists, .conflict), (.failedPrecondition, .conflict), (.aborted, .conflict),
            (.permissionDenied, .denied), (.unauthenticated, .denied), (.unknown, .failure), (.internalError, .failure),
            (.invalidArgument, .failure), (.resourceExhausted, .failure),
        ]
    )
    func codes(_ code: RPCCode, _ status: SctlExit) {
        #expect(SctlExit(code) == status)
    }

    @Test("A line break or an escape sequence cannot break the line")
    func controlCharacters() {
        #expect(Failure("a \"b\" \\ c\nd \u{1B}[31m").text == "Error: a \"b\" \\ c d \u{FFFD}[31m")
    }
}
