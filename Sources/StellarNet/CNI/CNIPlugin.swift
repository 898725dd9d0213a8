import FoundationEssentials
import StellarCore
import StellarSystem

/// One execution of a plugin: its environment (CNI specification, section "Parameters") and its standard input.
struct CNIInvocation: Sendable, Hashable {
    var command: CNICommand
    var containerID: String
    /// The network namespace's path. Nil only for VERSION, and for DEL after the namespace was deleted.
    var namespace: String?
    var interface: String
    var pluginPaths: [String]
    /// The network configuration, JSON.
    var configuration: [UInt8]

    /// The plugin's whole environment. `PATH` is for plugins that run `iptables`.
    var environment: [String: String] {
        var variables = [
            "CNI_COMMAND": command.rawValue,
            "CNI_PATH": pluginPaths.joined(separator: ":"),
            "PATH": ProgramSearch.system,
        ]
        guard command != .version else { return variables }
        variables["CNI_CONTAINERID"] = containerID
        variables["CNI_IFNAME"] = interface
        variables["CNI_NETNS"] = namespace ?? ""
        return variables
    }
}

/// A plugin's executable. It runs once per command, gets the configuration on standard input, and prints JSON.
struct CNIPlugin: Sendable, Hashable {
    /// The output limit. A normal result is a few hundred bytes.
    static let outputLimitBytes = 256 * 1024
    /// The default timeout. `bridge` normally takes about 10 ms, or a few seconds if `iptables` has to wait for its
    /// lock on a host with thousands of rules.
    static let standardTimeout = Duration.seconds(20)
    /// The maximum amount of plugin output to quote in an error.
    private static let quotedBytes = 512

    var name: String
    var path: String
    var timeout = Self.standardTimeout

    /// Runs the plugin and returns its standard output.
    ///
    /// On ``timeout`` or cancellation, kills the plugin and any `iptables` process that it started.
    /// - Throws: `StellarError` with the plugin's name, the command, and the plugin's error or output.
    func run(_ invocation: CNIInvocation) async throws -> [UInt8] {
        let program = ProgramRun(
            path: path,
            environment: invocation.environment,
            input: invocation.configuration,
            outputLimit: Self.outputLimitBytes,
            timeLimit: timeout
        )
        let what = "CNI plugin \(name) (\(path)) \(invocation.command.rawValue) \(invocation.containerID)"
        switch try await program.outcome() {
        case .timedOut:
            throw StellarError(
                .deadlineExceeded,
                "\(what): timed out after \(timeout) and was killed; "
                    + "if the plugin is just slow, raise CNITimeout (--cni-timeout)"
            )
        case .failed(let reason):
            throw StellarError(.unavailable, "\(what): \(reason); \(CNIPluginPaths.remedy(name))")
        case .ended(.exited(0), let output, _):
            return output
        case .ended(let end, let output, let errors):
            throw StellarError(.internalError, "\(what): \(reason(end, output, errors))")
        }
    }

    /// The error for a plugin that exits with success and prints no result.
    func misbehaved(_ what: String, _ output: [UInt8]) -> StellarError {
        let printed = Self.printed(output)
        let remedy = CNIPluginPaths.remedy(name)
        return StellarError(.internalError, "CNI plugin \(name) (\(path)) \(what) and \(printed); \(remedy)")
    }

    /// Describes a failure using the plugin's error object or, failing that, its output.
    private func reason(_ end: ProgramRun.End, _ output: [UInt8], _ errors: [UInt8]) -> String {
        if let error = try? JSONDecoder().decode(CNIPluginError.self, from: Data(output)) {
            let details = error.details.map { $0.isEmpty ? "" : "; \($0)" } ?? ""
            return "\(error.message)\(details) (code \(error.code))"
        }
        let how =
            switch end {
            case .exited(let code): "exited with status \(code)"
            case .signalled(let signal): "was killed by signal \(signal)"
            }
        return "\(how) and \(Self.printed(output, errors)); \(CNIPluginPaths.remedy(name))"
    }

    /// Describes the plugin's output, truncated and with control characters replaced.
    private static func printed(_ output: [UInt8], _ errors: [UInt8] = []) -> String {
        let all = (output + errors).prefix(quotedBytes)
        guard !all.isEmpty else { return "printed nothing" }
        let text = String(decoding: all, as: UTF8.self)
        let visible = text.unicodeScalars.map { $0.value < 0x20 || $0.value == 0x7f ? "?" : String($0) }.joined()
        let cut = output.count + errors.count > quotedBytes ? "… (\(output.count + errors.count) bytes)" : ""
        return "printed \"\(visible)\"\(cut)"
    }
}
