import StellarAPI
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

struct ImageVerbTests {
    /// Runs `images prune` in a cluster with one unused image, and returns the requests and stderr.
    private func prune(
        _ flags: [String],
        isOnlyCopy: Bool,
        expecting status: SctlExit
    ) async throws -> ([String], String) {
        var result: ([String], String) = ([], "")
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Images.prune) { (request: ImagesPruneRequest) -> ImagesListResponse in
                    if isOnlyCopy, !request.dryRun, !request.acceptAnyOnlyCopy {
                        throw RPCError(.failedPrecondition, "nothing was removed")
                    }
                    var response = ImagesListResponse()
                    response.images = [.with { ($0.name, $0.digest) = ("web:1", "sha256:1") }]
                    response.onlyCopies = isOnlyCopy ? ["sha256:1"] : []
                    return response
                }
            ]
        } _: { address, daemon in
            let transcript = Transcript()
            let arguments = ["-a", address, "images", "prune"] + flags
            await expectEqual(SctlMain.run(arguments: arguments, console: transcript.console), status)
            result = (daemon.requests, transcript.error)
        }
        return result
    }

    @Test(
        arguments: [
            ([], false, "Prune"), (["--yes"], true, "Prune: accept_any_only_copy: true"),
            (["--dry-run"], true, "Prune: dry_run: true"),
        ] as [([String], Bool, String)]
    )
    func pruneMakesOneCallIfThereIsNothingToAsk(flags: [String], isOnlyCopy: Bool, request: String) async throws {
        let (requests, error) = try await prune(flags, isOnlyCopy: isOnlyCopy, expecting: .ok)
        #expect(requests == [request])
        #expect(error.contains("only copy of web:1@sha256:1") == isOnlyCopy)
    }

    @Test func pruneNamesTheImagesThatItMayNotRemove() async throws {
        let (requests, error) = try await prune([], isOnlyCopy: true, expecting: .conflict)
        #expect(requests == ["Prune", "Prune: dry_run: true"])
        #expect(error.contains("only copy of web:1@sha256:1") && error.contains("add --yes"))
    }
}
