import StellarClient
import StellarCore
import Synchronization

/// Shows the part of a command that runs on this machine: messages, builds, and the uploads of images and files.
final class UploadProgress: Sendable {
    /// The bytes from which an upload without rsync is worth a hint.
    private static let largeUpload = 20_000_000

    private let console: Console
    /// Whether all images get one line, instead of one for each layer and name.
    private let isBrief: Bool
    private let files: ByteCounter
    private let layers: ByteCounter
    /// For the time that a builder is drawing on the terminal.
    private let layersBesideBuild: ByteCounter
    private let state = Mutex<(isBuilding: Bool, sentBytes: UInt64?)>((false, nil))

    init(console: Console, mode: ProgressReporter.Mode, isBrief: Bool = false) {
        self.console = console
        self.isBrief = isBrief
        files = ByteCounter(console: console, mode: mode)
        layers = ByteCounter(console: console, mode: mode, printsTotals: !isBrief)
        layersBesideBuild = ByteCounter(console: console, mode: mode == .auto ? .plain : mode, printsTotals: !isBrief)
    }

    /// Runs builds and uploads. A signal cancels them, so that a builder stops and its secrets are deleted.
    func during<Result: Sendable>(_ work: @escaping @Sendable () async throws -> Result) async throws -> Result {
        do {
            let result = try await Interruption.cancelling(work)
            finishLines()
            if isBrief, let sent = state.withLock({ $0.sentBytes.take() }) {
                console.note("Uploaded \(HumanSize.format(sent))")
            }
            return result
        } catch {
            finishLines()
            for line in (error as? BuildError)?.log ?? [] {
                (console.writeImportant ?? console.writeError)(line + "\n")
            }
            throw error
        }
    }

    /// Runs an upload of a deployment, and returns the deployment as that leaves it.
    func upload(
        _ deployment: Deployment,
        _ step: @escaping @Sendable (inout Deployment, @escaping ClusterClient.ProgressHandler) async throws -> Void
    ) async throws -> Deployment {
        try await during { [self] in
            var uploaded: Deployment = deployment
            try await step(&uploaded, self.show)
            return uploaded
        }
    }

    @Sendable func show(_ event: DeployEvent) {
        switch event {
        case .message(let text): console.note(text.singleLine)
        case .warning(let text): console.warn(text)
        case .upload(let source, let sent, let total): files.show("Uploading \(source)", sent, of: total)
        case .image(let event):
            show(image: event)
            if case .pushed(let result) = event, !isBrief { console.note(result.summary) }
        case .status, .pull: break
        }
    }

    @Sendable func show(image event: ImageEvent) {
        switch event {
        case .building(let services, let platform):
            finishLines()
            state.withLock { $0.isBuilding = true }
            let names = services.map { Selection($0)?.service ?? $0 }.joined(separator: ", ")
            console.note("Building \(names) for \(platform)".singleLine)
        case .output: break
        case .built:
            finishLines()
            state.withLock { $0.isBuilding = false }
        case .uploading(let digest, let sent, let total):
            // Manifests and other small blobs are not worth a line.
            guard total >= 64 << 10 else { return }
            let counter = state.withLock { $0.isBuilding } ? layersBesideBuild : layers
            counter.show("Uploading layer \(digest.drop { $0 != ":" }.dropFirst().prefix(12))", sent, of: total)
        case .pushed(let result):
            finishLines()
            state.withLock { $0.sentBytes = ($0.sentBytes ?? 0) + result.sentBytes }
            if let warning = result.warning { console.warn(warning) }
            if result.sentBytes >= Self.largeUpload, !LocalProgram.isInstalled("rsync") {
                console.note("To upload only the changes to a layer, install rsync on this machine")
            }
        }
    }

    private func finishLines() {
        for counter in [files, layers, layersBesideBuild] { counter.finish() }
    }
}
