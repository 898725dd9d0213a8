import StellarCore
import StellarState
import StellarSystem

/// A flag of `stellar server`.
package struct ServerFlag: Sendable {
    /// The arguments of the flags that were given, by flag name. A boolean flag has none.
    package typealias Arguments = [String: [String]]

    /// The name without its dashes.
    package var name: String
    package var short: Character?
    /// The name of the value in the help.
    package var value = "value"
    package var isVisible = false
    package var kind = SettingKind.string
    package var help = ""

    static func visible(_ name: String, short: Character? = nil, value: String, help: String = "") -> ServerFlag {
        ServerFlag(name: name, short: short, value: value, isVisible: true, help: help)
    }

    /// A flag that only `--help-hidden` and the reference list.
    static func hidden(_ name: String, short: Character? = nil, help: String = "") -> ServerFlag {
        ServerFlag(name: name, short: short, help: help)
    }

    package static let all =
        shorthands
        + DaemonSettings.all.compactMap { setting in
            guard var flag = setting.flag else { return nil }
            flag.kind = setting.kind
            let repeats = [.list, .map].contains(setting.kind) ? " Can be repeated." : ""
            flag.help = "\(setting.help ?? "")\(repeats) (default: \(setting.defaultText))".filter { $0 != "`" }
            return flag
        }

    /// The flags that set only part of a setting, or several settings.
    private static let shorthands: [ServerFlag] = [
        .visible("bind-addr", value: "address", help: "The address that gossip listens on. (default: detected)"),
        .hidden("bind-port", help: "The port that gossip listens on. (default: 7946)"),
        .visible(
            "advertise-addr",
            value: "address",
            help: "The address that other nodes use to reach this node, such as its public address behind NAT. "
                + "(default: the bind address)"
        ),
        .hidden("advertise-port", help: "The gossip port that other nodes connect to. (default: the bind port)"),
        .visible(
            "agent-addr",
            short: "a",
            value: "address",
            help: "The address that the API listens on. (default: the bind address)"
        ),
        .hidden("agent-port", short: "p", help: "The port that the API listens on. (default: 9000)"),
    ]
}

extension DaemonConfiguration {
    /// Applies command-line flags, and reports all problems at once.
    package mutating func apply(_ flags: ServerFlag.Arguments) throws(ConfigurationError) {
        var problems: [String] = []
        for setting in DaemonSettings.all {
            guard let name = setting.flag?.name, let arguments = flags[name] else { continue }
            do {
                try setting.set(JSONNode(json(of: arguments, for: setting, flag: name)), named: "--\(name)", in: &self)
            } catch {
                problems += error.problems
            }
        }

        func port(_ name: String) -> Int? {
            guard let text = flags[name]?.last else { return nil }
            if let port = Int(text), DaemonSettings.ports.contains(port) { return port }
            problems.append("--\(name): \(text) is not a port (1-65535)")
            return nil
        }
        let bindHost = flags["bind-addr"]?.last
        let bindPort = port("bind-port")
        Self.replace(&self.clusterAddress, host: bindHost, port: bindPort)
        // A node that listens on every address announces the detected one.
        let bound = bindHost.flatMap { HostPort(host: $0, port: 1).isEveryAddress ? nil : $0 }
        Self.replace(
            &self.advertiseAddress,
            host: flags["advertise-addr"]?.last ?? bound,
            port: port("advertise-port") ?? bindPort
        )
        Self.replace(&self.grpcAddress, host: flags["agent-addr"]?.last ?? bindHost, port: port("agent-port"))
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    /// Converts the arguments of a flag to the value that the file would have.
    private func json(
        of arguments: [String],
        for setting: any AnySetting,
        flag: String
    ) throws(ConfigurationError) -> JSONNode.Value {
        switch setting.kind {
        case .boolean: return .bool(true)
        case .number: return .number(arguments.last ?? "")
        case .string, .duration: return .string(arguments.last ?? "")
        case .list: return arguments.settingJSON
        case .map:
            var map = (try? [String: String](setting: setting.json(in: self), named: flag)) ?? [:]
            for text in arguments {
                guard let (key, value) = Labels.split(text) else {
                    throw .init(["--\(flag): \"\(text)\" is not KEY=VALUE"])
                }
                map[key] = value
            }
            return map.settingJSON
        }
    }

    private static func replace(_ address: inout String, host: String?, port: Int?) {
        guard host != nil || port != nil else { return }
        // Leave an invalid address unchanged; validate() reports it.
        let old = HostPort(address)
        guard let newHost = host ?? old?.host, let newPort = port ?? old?.port else { return }
        address = HostPort(host: newHost, port: newPort).description
    }
}
