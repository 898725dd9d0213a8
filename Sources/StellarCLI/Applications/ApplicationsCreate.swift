import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import StellarYAML
import SwiftProtobuf

struct ApplicationsCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Deploy or update an app, and wait until it is ready.",
        usage: "sctl [global options] applications create --file <path> [--dry-run] [--progress <form>]",
        discussion: """
            sctl checks the file first and reports all errors at once. Progress goes to stderr. If a replica does not become \
            ready, sctl prints the reason and the last 20 lines of its output, and the exit code is \
            \(SctlExit.notRunning.rawValue). It is the same if a URL does not work, or if a service has no replica on a reachable node.

              sctl deploy -f shop.yaml             deploy the app, or update it
              sctl deploy -f shop.yaml --dry-run   show what would change
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var waiting: WaitOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Option(
        name: [.long, .customShort("f")],
        help: ArgumentHelp(
            "The app file, in YAML or JSON; - is stdin. Repeat to deploy several apps in order.",
            valueName: "path"
        ),
        completion: .file(extensions: ["yaml", "yml", "json", "conf"])
    )
    var file: [String] = []

    func validate() throws {
        guard file.isEmpty else { return }
        throw ValidationError("the app file is missing, such as: sctl deploy -f shop.yaml")
    }

    func run() async throws {
        // Validate all files before deploying any of them.
        let requests = try file.map { try AppFileInput(path: $0, console: console).request() }
        for var request in requests {
            request.allowEmptyVolumes = volumes.allowEmptyVolumes
            try await create(request)
        }
    }

    private func create(_ request: ApplicationCreateRequest) async throws {
        if dry.dryRun { return try await showPlan(.with { $0.create = request }) }
        try await follow(progress.progress, creating: request.name) { client, report in
            do {
                try await client.application.create(request, progress: report)
            } catch let error as RPCError where error.code == .unimplemented {
                // The original Go daemon has no streaming create, and understands only its own request format.
                try await client.application.create(ApplicationCreateRequest(inOriginalFormat: App(request: request)))
            }
        }
        try await wait(waiting)
        try await reportApp(request.name)
    }
}

/// Reads and checks an app file.
struct AppFileInput {
    /// The maximum size of an app file. It keeps a wrong path, such as a device, from exhausting memory.
    static let maximumBytes = 16 << 20

    let path: String
    let console: Console

    /// Reads the file and converts it to a create request.
    ///
    /// - Throws: `Failure` with one message for each error in the file.
    func request() throws -> ApplicationCreateRequest {
        let name = path == "-" ? "stdin" : path
        let bytes: [UInt8]
        do {
            bytes = try path == "-" ? console.readIn(Self.maximumBytes) : FileBytes.read(path, limit: Self.maximumBytes)
        } catch {
            throw Failure("cannot read \(name): \(error)", status: .badAppFile)
        }
        do throws(AppFileErrors) {
            var document = try document(in: bytes)
            let files = FileUploads(resolving: &document, in: FileUploads.projectDirectory(of: path))
            var reader = DocumentReader()
            for error in files.errors { reader.report(error.path, at: error.offset, error.message) }
            var request = ApplicationCreateRequest(try AppSpec(file: bytes, parsed: document))
            guard files.errors.isEmpty else { throw AppFileErrors(reader.errors(in: bytes)) }
            for note in files.notes { console.note(note.singleLine) }
            request.files = files.uploads
            return request
        } catch {
            let messages = error.errors.map { error in
                let position = [error.line, error.column].compactMap { $0 }.map { ":\($0)" }.joined()
                return [name + position, error.path, error.message].filter { !$0.isEmpty }.joined(separator: ": ")
            }
            throw Failure(messages, status: .badAppFile)
        }
    }

    private func document(in bytes: [UInt8]) throws(AppFileErrors) -> JSONNode {
        guard isYAML(bytes) else { return try AppFile.document(bytes) }
        do {
            return try YAMLReader.read(bytes, maximumSize: AppFile.maximumSize)
        } catch {
            throw AppFileErrors(error, in: bytes)
        }
    }

    /// Decides by the file extension. Without a known one, text that starts with a bracket is JSON.
    private func isYAML(_ bytes: [UInt8]) -> Bool {
        if path.hasSuffix(".json") { return false }
        if path.hasSuffix(".yaml") || path.hasSuffix(".yml") { return true }
        let first = bytes.first { !"\u{FEFF} \t\r\n".utf8.contains($0) }
        return first != UInt8(ascii: "{") && first != UInt8(ascii: "[")
    }
}
