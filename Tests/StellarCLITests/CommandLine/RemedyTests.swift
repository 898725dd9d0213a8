import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import Testing

@testable import ClientFakes
@testable import StellarCLI

struct RemedyTests {
    @Test func anErrorHasEachRemedyOnItsOwnLine() {
        let failure = Failure(
            "the disk is full. It has 1.5 GB. To free it: \(Remedy("images", "prune")). To go on anyway, add --yes"
        )
        #expect(
            RemedyRenderer().render(failure.text)
                == "Error: the disk is full. It has 1.5 GB.\nTo free it: sctl images prune\nTo go on anyway, add --yes"
        )
    }

    @Test func textThatOnlyResemblesARemedyStartsNoLine() {
        let message = "the step printed: done. Next: sctl rm shop. Bye"
        #expect(Failure(message).text == "Error: \(message)")
    }

    @Test(arguments: [
        ("ls", "rollback shop", ""), ("--context b ls", "rollback shop", "--context b "),
        ("ls --addr=n1:9000", "rollback shop", "--addr n1:9000 "), ("-a [::1] ls", "ps", "-a '[::1]' "),
        ("--context b -p qa ps", "rm shop", "--context b "), ("--context b -p qa ps", "deploy", "--context b -p qa "),
        ("-f a;b --env-file e --profile x ps", "up -d", "-f 'a;b' --env-file e --profile x "),
        ("deploy -f a.yaml", "deploy --pull", "-f a.yaml "), ("--context b ls", "context list", ""),
        ("--context b ls", "login FILE", ""), ("--context b ls", "cluster init HOST", ""),
        ("--context b ls", "--context c ps", ""), ("--context b -p qa ps", "deploy --help", ""),
    ])
    func adviceRepeatsTheOptions(line: String, advice: String, added: String) {
        var words = line.split(separator: " ").map(String.init)
        let leading = LeadingOptions.extract(from: &words)
        let remedy = Remedy(arguments: advice.split(separator: " ").map(String.init))
        let text = RemedyRenderer(cluster: leading.cluster, project: leading.project).render("only sctl ps: \(remedy).")
        #expect(text == "only sctl ps: sctl \(added)\(advice).")
    }

    @Test func aRefusedLoginIsNotAdvisedToGrantAnother() {
        let message = "\(Remedy("access", "grant", "NAME")); \(Remedy("ps"))"
        var renderer = RemedyRenderer(cluster: ["--context", "b"])
        #expect(renderer.render(message) == "sctl --context b access grant NAME; sctl --context b ps")
        renderer.isLoginRefused = true
        #expect(renderer.render(message) == "sctl access grant NAME; sctl --context b ps")
    }

    @Test func messagesAreRenderedAndDataIsNot() {
        let transcript = Transcript()
        var console = transcript.console
        console.remedies.cluster = ["--context", "b"]
        let (message, rendered) = ("\(Remedy("ps"))", "sctl --context b ps")
        console.note(message)
        console.warn(message)
        console.show(message)
        console.print(message)
        ProgressReporter(console: console, mode: .none).report(ProgressEvent(name: "a.b.0", log: [message]))
        #expect(transcript.error == "\(rendered)\nwarning: \(rendered)\na.b.0 | \(message)\n")
        #expect(transcript.out == "\(rendered)\(message)\n")
    }

    @Test func eachProblemOfADaemonIsAnErrorWithItsAddress() async throws {
        let error = StellarError(.failedPrecondition, problems: ["first", "see: \(Remedy("why", "shop"))"])
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Backups.planRestore, BackupRestoreRequest.self) {
                    (_: RPCResponseWriter<BackupEvent>) in throw RPCError(cause: error)
                }
            ]
        } _: { address, _ in
            let transcript = Transcript()
            _ = await transcript.sctl("backups", "restore", "shop", "--dry-run", "-a", address)
            #expect(transcript.exactError.hasPrefix("Error: first\nError: see: sctl --addr \(address) why shop\n"))
        }
    }
}
