import ArgumentParser
import StellarAPI
import StellarPlatform

/// A gossip key on the command line, in a file, or on stdin.
struct KeyArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            "A key of 16, 24 or 32 bytes in base64 or hexadecimal, or - to read it from stdin and keep it out "
                + "of your shell history. 'use' and 'remove' also accept a fingerprint.",
            valueName: "key"
        )
    )
    var key: String?

    @Option(
        name: [.long, .customShort("f")],
        help: ArgumentHelp("Read the key from this file.", valueName: "file"),
        completion: .file()
    )
    var file: String?

    func validate() throws {
        switch (key, file) {
        case (nil, nil): throw ValidationError("you must enter a key, '-' for stdin, or --file FILE")
        case (.some, .some): throw ValidationError("give the key or --file, not both")
        default: break
        }
    }

    /// Builds a request that contains either the key or its fingerprint, depending on which the user gave.
    ///
    /// Set `acceptsFingerprint` only for changes to a key that the nodes already have.
    func request(
        _ change: ClusterChangeKeysRequest.Change,
        acceptsFingerprint: Bool,
        console: Console
    ) throws -> ClusterChangeKeysRequest {
        var request = ClusterChangeKeysRequest()
        request.change = change
        let text = try text(console)
        if Self.isFingerprint(text) {
            guard acceptsFingerprint else {
                throw Failure("this is a fingerprint; to add a key, pass the key itself")
            }
            request.fingerprint = text.lowercased()
            return request
        }
        do {
            request.key = Data(try GossipKeyText.read(text))
        } catch {
            throw Failure("\(file.map { "\($0): " } ?? "")\(error)")
        }
        return request
    }

    /// The maximum input size. A key has at most 64 characters, but may be surrounded by whitespace.
    private static let maximumBytes = 4096

    private func text(_ console: Console) throws -> String {
        if let file {
            do {
                return String(decoding: try FileBytes.read(file, limit: Self.maximumBytes), as: UTF8.self)
            } catch {
                throw Failure("cannot read \(file): \(error)".singleLine)
            }
        }
        guard let key, key != "-" else {
            do {
                return String(decoding: try console.readIn(Self.maximumBytes), as: UTF8.self)
            } catch {
                throw Failure("cannot read the key from stdin: \(error)".singleLine)
            }
        }
        return key
    }

    /// Whether `text` is a fingerprint: 8 bytes in hexadecimal, which is too short to be a key.
    private static func isFingerprint(_ text: String) -> Bool {
        text.utf8.count == 16 && text.allSatisfy { $0.isASCII && $0.isHexDigit }
    }
}

extension Verb {
    /// Changes the keyring on all nodes, and fails with a list of any nodes that did not apply the change.
    ///
    /// `done` is the past participle for the result message, such as `added`.
    func change(
        _ change: ClusterChangeKeysRequest.Change,
        _ key: KeyArgument,
        acceptsFingerprint: Bool,
        done: String
    ) async throws {
        let request = try key.request(change, acceptsFingerprint: acceptsFingerprint, console: console)
        let response = try await withClient { try await $0.cluster.changeKeys(request) }
        switch globals.output {
        case .table: console.print("\(response.fingerprint) \(done) on \(response.nodes.done.count.nodes)")
        case .json: console.print(response.jsonText())
        }
        try response.nodes.failUnlessAll("\(response.fingerprint) is \(done)")
    }
}
