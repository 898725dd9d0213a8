import StellarCore
import StellarPlatform

/// An SSH address in the form `ssh://[USER@]HOST[:PORT][/PATH/OF/SOCKET]`.
package struct SSHHost: Sendable, Equatable, CustomStringConvertible {
    /// `USER@HOST`, or the name of a host in ssh's configuration.
    package var destination: String
    package var port: String?
    /// The path of the daemon's socket on the remote host.
    package var socket = StellarEndpoint.defaultSocket
    package private(set) var description: String

    /// Parses an SSH address. Returns `nil` if it is malformed, or if ssh would mistake the destination for an option.
    package init?(_ text: String) {
        guard text.hasPrefix("ssh://") else { return nil }
        description = text
        var rest = text.dropFirst("ssh://".count)
        if let slash = rest.firstIndex(of: "/") {
            if rest[slash...].count > 1 { socket = String(rest[slash...]) }
            rest = rest[..<slash]
        }
        if rest.last != "]", let colon = rest.lastIndex(of: ":") {
            port = String(rest[rest.index(after: colon)...])
            guard port.flatMap({ UInt16($0) }) != nil else { return nil }
            rest = rest[..<colon]
        }
        destination = rest.filter { $0 != "[" && $0 != "]" }
        guard !destination.isEmpty, !destination.hasPrefix("-"), !destination.contains(where: \.isWhitespace) else {
            return nil
        }
    }

    /// The arguments for ssh that precede the remote command.
    package var arguments: [String] {
        var words = ["-T", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5"]
        // These settings are meant for the user's own sessions.
        words += ["-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes", "-o", "PermitLocalCommand=no"]
        if let port { words += ["-p", port] }
        // In a script or a shell completion, nobody can answer a prompt.
        if isatty(STDERR_FILENO) != 1 { words += ["-o", "BatchMode=yes"] }
        return words + [destination]
    }

    /// The destination without the user.
    var hostName: String { destination.split(separator: "@").last.map { String($0) } ?? destination }

    /// Returns the address of another host with the same user, port and socket.
    func moved(to name: String) -> SSHHost? {
        let user = destination.dropLast(hostName.count)
        let host = name.contains(":") ? "[\(name)]" : name
        let path = socket == StellarEndpoint.defaultSocket ? "" : socket
        return SSHHost("ssh://\(user)\(host)\(port.map { ":" + $0 } ?? "")\(path)")
    }
}

extension SSHHost {
    /// The exit status of ssh for its own errors (ssh(1)).
    package static let connectionFailedStatus = 255
    /// The exit statuses of ``relayCommand(to:greeting:)``, from sysexits(3).
    static let noListenerStatus = 69
    static let deniedStatus = 77

    /// How long a connection stays open for the next command. Firewalls such as ufw allow only a few logins in 30 seconds.
    private static let persistence = "60s"

    /// The remote command that connects its input and output to a Unix socket, or to an IPv4 address and port.
    ///
    /// Debian and Ubuntu always have Perl. The script has no character that a login shell treats specially in single quotes.
    package static func relayCommand(to target: [String], greeting: String = "") -> String {
        let script = """
            my ($hello, $to, $port) = @ARGV; socket(S, $port ? AF_INET : AF_UNIX, SOCK_STREAM, 0); \
            connect(S, $port ? pack_sockaddr_in($port, inet_aton($to)) : pack_sockaddr_un($to)) \
            or exit($^E == 13 ? \(deniedStatus) : \(noListenerStatus)); \
            sub copy { select $_[1]; $| = 1; my $data; while (sysread $_[0], $data, 1 << 18) { print $data or last } } \
            syswrite STDOUT, pack("H*", substr $hello, 1); \
            if (my $pid = fork) { copy(*S, *STDOUT); kill 9, $pid } else { copy(*STDIN, *S); shutdown S, 1 }
            """
        let words = [script, "x" + Array(greeting.utf8).hexadecimal] + target
        // Perl warns if the server lacks the locale that ssh passes on.
        return "env LC_ALL=C perl -MSocket -e " + words.map(\.shellQuoted).joined(separator: " ")
    }

    /// Describes a server that accepts the login, but does not run the command.
    package static func refusal(saying text: String?) -> String {
        "accepted the login, but did not run the command" + (text.map { ". It said: \($0)" } ?? "")
    }

    /// Whether the user has a shared connection open (`ControlMaster` in ssh_config(5)). Blocking.
    package var hasUsersConnection: Bool {
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        for target in 0...STDERR_FILENO { posix_spawn_file_actions_addopen(&actions, target, "/dev/null", O_RDWR, 0) }
        var (pid, status) = (pid_t(), CInt(1))
        guard spawnUnblocked(&pid, ["ssh", "-O", "check"] + arguments, actions: &actions) == 0 else { return false }
        while waitpid(pid, &status, 0) < 0 && errno == EINTR {}
        return status == 0
    }

    /// The options that reuse an open connection, best first: the user's, and one that commands share for a short time. sctl
    /// never opens the user's own, whose later sessions would then lack their forwards.
    var sharingOptions: [[String]] {
        let users = hasUsersConnection ? [["-o", "ControlMaster=no"]] : []
        let directory = "/tmp/sctl-\(geteuid())"
        mkdir(directory, 0o700)
        var status = stat()
        guard lstat(directory, &status) == 0, status.st_mode == S_IFDIR | 0o700,
            status.st_uid == geteuid()
        else { return users }
        // One address can be another host under another alias, or for an sctl with other contexts, as in a container.
        let owner = Digest.sha256(Array((clientConfigurationDirectories + [destination]).joined().utf8)).hexadecimal
            .prefix(8)
        let settings = ["Master=auto", "Path=\(directory)/\(owner)%C", "Persist=\(Self.persistence)"]
        return users + [settings.flatMap { ["-o", "Control\($0)"] }]
    }
}
