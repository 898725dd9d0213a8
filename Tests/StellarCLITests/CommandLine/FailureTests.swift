import FoundationEssentials
import StellarAPI
import StellarCompose
import StellarCore
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("Errors as they are printed")
struct FailureTests {
    @Test("A daemon error is printed without the RPC prefix")
    func remote() {
        let failure = Failure(RPCError(.notFound, "application x not found").clientError)
        #expect(failure.text == "Error: application x not found")
        #expect(failure.status == .notFound)
        #expect(Failure(RPCError(.notFound, "").clientError).text == "Error: the request failed (NOT_FOUND)")
    }

    @Test(
        "A code has one exit code, whether the daemon or the client has raised it",
        arguments: [
            (StellarError.Code.notFound, SctlExit.notFound), (.unavailable, .unavailable),
            (.deadlineExceeded, .timedOut),
            (.alreadyExists, .conflict), (.failedPrecondition, .conflict), (.aborted, .conflict),
            (.permissionDenied, .denied), (.unauthenticated, .denied), (.unknown, .failure), (.internalError, .failure),
            (.invalidArgument, .failure), (.resourceExhausted, .failure),
        ]
    )
    func codes(_ code: StellarError.Code, _ status: SctlExit) {
        let error = StellarError(code, "no")
        let own = Failure(error, endpoint: nil)
        #expect(own.status == status)
        #expect(own.jsonText().contains("\"code\": \(code.rawValue),"))
        #expect(own == Failure(RPCError(cause: error).clientError, endpoint: nil))
    }

    @Test func aRefusalOfTheClientItselfIsAConflict() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                // A node that knows no trash lists the current secrets.
                daemon.unary(StellarMethods.Secrets.list) { (_: SecretsListRequest) in
                    SecretsListResponse.with { $0.secrets = [.with { $0.name = "shop.key" }] }
                }
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "secrets", "list", "--trash", "-A"), .conflict)
            #expect(transcript.error.contains("too old"))
        }
    }

    @Test(arguments: [
        (RPCTLSError.Code.untrusted, SctlExit.unavailable, "a new CA"), (.expired, .unavailable, "clocks"),
        (.notTLS, .unavailable, "port 9000"), (.refused, .denied, "a new CA"),
        (.refusedAsExpired, .denied, "log in again"), (.configuration, .failure, "no handshake"),
        (.wrongName, .unavailable, "no handshake"),
    ])
    func aFailedHandshakeHasItsExitCodeAndAdvice(code: RPCTLSError.Code, status: SctlExit, advice: String) {
        let error = RPCError(.unavailable, "no handshake", tls: RPCTLSError(code, "no handshake"))
        let failure = Failure(error.clientError, endpoint: nil)
        #expect(failure.status == status && failure.text.contains(advice), "\(failure)")
        #expect(error.cause.code == .unavailable, "between nodes, it is an outage")
    }

    @Test(arguments: [
        (RPCError(connection: .notEstablished, "Connection refused"), "firewall"),
        (RPCError(connection: .timedOut, "no response"), "the network or the node is down"),
        (RPCError(connection: .lost, "No route to host"), "the network or the node is down"),
        (RPCError(.unavailable, "the server is shutting down"), "restarting or stopping"),
    ])
    func aFailedConnectionHasAdvice(error: RPCError, advice: String) throws {
        let failure = Failure(error.clientError, endpoint: try StellarEndpoint("node.test:9000"))
        #expect(failure.status == .unavailable && failure.text.contains(advice), "\(failure)")
    }

    @Test func anotherNodeThatIsDownGetsNoAdviceAboutTheConnection() throws {
        let error = RPCError(.unavailable, "node b timed out").clientError
        let failure = Failure(error, endpoint: try StellarEndpoint("node.test:9000"))
        #expect(failure.text == "Error: node b timed out")
    }

    @Test func theInvalidFieldsOfAnAppAreInTheJSON() {
        let error = RPCError(AppFileErrors([AppFileError(path: "services[0].image", message: "is missing")]))
        #expect(Failure(error.clientError).jsonText().contains(#""path": "services[0].image""#))
    }

    @Test func anOverrideFileIsOfferedOnlyForTheListenerThatHasThePort() async throws {
        try await TemporaryDirectory.with { directory in
            let file = #"{name: shop, services: {web: {image: web, ports: ["9000:9000"]}}}"#
            try Data(file.utf8).write(to: URL(filePath: "\(directory)/compose.yaml"))
            let projects = [try ComposeProject(directory: directory)]
            func notes(listeners: Set<ClusterListener>) -> String? {
                var refusal = StellarError(.failedPrecondition, "something about Stellar's API")
                refusal.listeners = listeners
                return Failure(RPCError(cause: refusal).clientError, offeringFixesOf: projects)?.notes.joined()
            }
            #expect(notes(listeners: [.api])?.contains("19000:9000") == true)
            #expect(notes(listeners: [.gossip]) == nil)
            #expect(notes(listeners: []) == nil)
        }
    }

    @Test("A line break or an escape sequence cannot break the line")
    func controlCharacters() {
        #expect(Failure("a \"b\" \\ c\nd \u{1B}[31m").text == "Error: a \"b\" \\ c d \u{FFFD}[31m")
    }
}
