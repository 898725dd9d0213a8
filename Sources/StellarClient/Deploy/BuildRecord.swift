import StellarCompose
import StellarCore
import StellarPlatform

/// The settings of each image that a project builds, as short hashes in the `Provenance.inputs` of its deploy.
///
/// A promotion compares these, so it also sees a value that came from the shell of an earlier command.
struct BuildRecord: Sendable {
    /// The setting that stands for the environment's file, if the build gets that as `.env`.
    static let envFile: String = ".env"

    private let app: String
    private let inputs: [String: String]

    init(of app: String, in provenance: Provenance?) {
        self.app = app
        inputs = provenance?.inputs ?? [:]
    }

    /// The settings that decide what an image contains.
    ///
    /// - Parameter envFile: The path of the file that the build gets as `.env`. It is read, which blocks.
    static func settings(of build: ImageBuild, envFile path: String?) -> [String: String] {
        var settings: [String: String] = ["context": build.context]
        settings["dockerfile"] = build.inlineDockerfile ?? build.dockerfile
        settings["target"] = build.target
        settings["secrets"] = build.secrets.keys.sorted().joined(separator: " ").nonEmpty
        for (name, source) in build.additionalContexts { settings["additional_contexts.\(name)"] = source }
        for argument in build.args { settings["args.\(argument.prefix { $0 != "=" })"] = argument }
        settings[envFile] = path.map {
            String(decoding: TextFile((try? FileBytes.read($0, limit: AppFile.maximumSize)) ?? []).bytes, as: UTF8.self)
        }
        return settings
    }

    private func prefix(of service: String) -> String { "build \(service) " }

    /// The inputs that record these settings of a service.
    func entries(for settings: [String: String], of service: String) -> [String: String] {
        settings.reduce(into: [:]) { entries, setting in
            let name: String = prefix(of: service) + setting.key
            entries[name] = ProjectComparison.sharedInput(setting.value, named: name, of: app)
        }
    }

    /// The recorded inputs of a service.
    func entries(of service: String) -> [String: String] { inputs.filter { $0.key.hasPrefix(prefix(of: service)) } }

    func hasEnvFile(for service: String) -> Bool { inputs[prefix(of: service) + Self.envFile] != nil }

    /// The names of the settings that differ from the recorded ones; nil if the service has no record.
    func differences(from settings: [String: String], of service: String) -> [String]? {
        guard let recorded = entries(of: service).nonEmpty else { return nil }
        let own: [String: String] = entries(for: settings, of: service)
        return Set(own.keys).union(recorded.keys).filter { own[$0] != recorded[$0] }.sorted().map {
            String($0.dropFirst(prefix(of: service).count))
        }
    }
}
