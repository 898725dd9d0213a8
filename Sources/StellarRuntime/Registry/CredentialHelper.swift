import FoundationEssentials
import Glibc
import StellarSystem

/// A `docker-credential-NAME` helper, which stores registry credentials outside Docker's `config.json`.
///
/// Its `get` command reads the server's address from standard input and prints JSON (docker-credential-helpers,
/// "Development"). The helper runs in its own process group, which is killed on timeout, because a helper that prompts
/// for input would hang without a terminal.
package struct CredentialHelper: Sendable, Hashable {
    /// Helpers that request a token from a cloud take a second or two.
    package static let standardTimeLimit = Duration.seconds(30)
    /// A response is three strings; the longest tokens have some kilobytes.
    package static let outputLimit = 256 << 10
    /// The maximum number of bytes of the helper's output to quote in an error.
    private static let quotedBytes = 256
    /// The user name under which a helper hands out a refresh token.
    private static let tokenUser = "<token>"

    /// The suffix after `docker-credential-` in the binary's name.
    package let name: String
    /// The configuration file that names it, for messages.
    package let file: String

    package var program: String { "docker-credential-\(name)" }

    /// A helper failure, with a message that names the helper.
    package struct Failure: Error, Sendable, Hashable {
        package let message: String
    }

    /// Runs the helper to get the credentials for `server`.
    ///
    /// - Parameters:
    ///   - server: The address as Docker saves it: a host, or `https://index.docker.io/v1/` for Docker Hub.
    ///   - environment: The helper's environment, minus `STELLAR_*` variables. Its `PATH` is used to find the helper.
    /// - Returns: `.none` if the helper has no credentials for the server.
    /// - Throws: ``Failure``; CancellationError.
    package func credentials(
        for server: String,
        environment: [String: String],
        timeLimit: Duration = standardTimeLimit
    ) async throws -> Credentials {
        let path = try executable(environment["PATH"] ?? "/usr/local/bin:/usr/bin:/bin")
        let run = ProgramRun(
            path: path,
            arguments: ["get"],
            // The daemon's variables may contain tokens or keys.
            environment: environment.filter { !$0.key.hasPrefix("STELLAR_") },
            input: Array(server.utf8),
            outputLimit: Self.outputLimit,
            timeLimit: timeLimit
        )
        switch try await run.outcome() {
        case .timedOut:
            throw failure("did not respond within \(timeLimit) and was killed; it must run without user input")
        case .failed(let reason):
            throw failure(reason)
        case .ended(.exited(0), let output, _):
            return try read(output)
        case .ended(let end, let output, let errors):
            // The helpers' library prints its errors on standard output.
            let said = String(decoding: output + errors, as: UTF8.self)
            if said.contains("credentials not found") { return .none }
            let how =
                switch end {
                case .exited(let code): "failed with status \(code)"
                case .signalled(let signal): "was killed by signal \(signal)"
                }
            throw failure("\(how) and printed \(Self.quoted(output + errors))")
        }
    }

    // MARK: The response

    private struct Response: Decodable {
        var Username: String?
        var Secret: String?
    }

    func read(_ output: [UInt8]) throws(Failure) -> Credentials {
        guard let response = try? JSONDecoder().decode(Response.self, from: Data(output)) else {
            // The output may hold a secret, so the message does not quote it.
            throw failure(
                "printed \(output.count) bytes that are not JSON of the form "
                    + #"{"ServerURL": "…", "Username": "…", "Secret": "…"}"#
            )
        }
        guard let secret = response.Secret, !secret.isEmpty else { return .none }
        let user = response.Username ?? ""
        return user == Self.tokenUser ? .identityToken(secret) : .basic(user: user, password: secret)
    }

    private func failure(_ what: String) -> Failure {
        Failure(message: "the credential helper '\(program)' (configured in \(file)) \(what)")
    }

    private static func quoted(_ bytes: [UInt8]) -> String {
        guard !bytes.isEmpty else { return "nothing" }
        let text = String(decoding: bytes.prefix(quotedBytes), as: UTF8.self)
        let words = text.unicodeScalars.map { $0.value < 0x20 || $0.value == 0x7F ? " " : String($0) }.joined()
        return "\"\(words.split(separator: " ").joined(separator: " "))\"" + (bytes.count > quotedBytes ? "…" : "")
    }

    // MARK: Finding the binary

    private func executable(_ folders: String) throws(Failure) -> String {
        let characters = Set("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.")
        guard !name.isEmpty, name.allSatisfy({ characters.contains($0) }) else {
            throw failure("has an invalid name: only letters, digits, '-', '_' and '.' are allowed")
        }
        if let path = ProgramSearch.path(of: program, in: folders) { return path }
        throw failure(
            "is not in the daemon's PATH (\(folders)); install it there, or put the credentials under 'auths'"
        )
    }
}
