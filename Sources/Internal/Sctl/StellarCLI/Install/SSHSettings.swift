import StellarAPI

/// The settings that ssh uses for a destination, after it has applied the user's configuration.
struct SSHSettings {
    /// The output of `ssh -G`.
    let text: String

    private subscript(name: String) -> String? {
        text.split(separator: "\n").first { $0.hasPrefix("\(name) ") }.map { String($0.dropFirst(name.count + 1)) }
    }

    var user: String { self["user"] ?? "root" }
    var hostName: String { self["hostname"] ?? "" }
    var port: String { self["port"] ?? "22" }
    /// The name of the host's key in `known_hosts` (sshd(8)).
    var hostKeyName: String { self["hostkeyalias"] ?? (port == "22" ? hostName : "[\(hostName)]:\(port)") }
}

extension SSHSettings {
    init(of host: SSHHost) throws {
        self.init(text: try Program("ssh").output(of: ["-G"] + host.arguments, input: []).output)
    }
}
