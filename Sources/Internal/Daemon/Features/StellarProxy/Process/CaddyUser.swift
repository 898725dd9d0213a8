package import Glibc
import StellarSystem

/// The unprivileged user that Caddy runs as, and the directories that it can reach.
///
/// Caddy faces the internet, so it gets no right of root except binding ports below 1024. It may not be allowed to traverse
/// `DataDir` and `StateDir`, or their parents. It therefore inherits an open descriptor for each of the proxy's two directories, and
/// its configuration refers to files through `/proc/self/fd`.
///
/// Both directories belong to root. Caddy can write only to the subdirectories that ``prepare()`` gives it. The daemon accesses
/// those through `DirectoryOwner`, so that a link planted by a compromised Caddy cannot lead to root's files.
package struct CaddyUser: Sendable {
    /// The user and group id. It needs no entry in `/etc/passwd`. Debian and systemd assign no ids from 65520 to 65533.
    package static let id: uid_t = 65_525
    /// `<DataDir>/proxy`, as Caddy sees it.
    static let dataPath = "/proc/self/fd/3"
    /// `<StateDir>/proxy`, as Caddy sees it.
    static let statePath = "/proc/self/fd/4"
    static let adminAddress = "unix/\(statePath)/admin/admin.sock"
    static let namesAddress = "unixpacket/\(statePath)/names.sock"
    static let passwordsAddress = "unix/\(statePath)/passwords.sock"
    static let gatewayAddress = "unix/\(statePath)/gateway.sock"

    /// `<DataDir>/proxy`.
    package var dataDirectory: String
    /// `<StateDir>/proxy`.
    package var stateDirectory: String

    package var environment: [String: String] { ["PATH": CaddyProcess.searchPath, "HOME": "\(Self.dataPath)/home"] }

    /// Protects a Caddy of normal size when the host runs out of memory (proc(5), `oom_score_adj`). With the daemon's
    /// score, a flood of requests that inflates Caddy would get a database killed instead.
    private static let outOfMemoryScore = -100

    /// Returns the arguments for `/bin/sh` that run `command` as this user. See setpriv(1).
    func shellArguments(running command: [String]) -> [String] {
        let script =
            "echo \(Self.outOfMemoryScore) 2>/dev/null >/proc/self/oom_score_adj; "
            + #"exec 3<"$1" 4<"$2"; shift 2; exec setpriv "$@""#
        let options = [
            "--reuid=\(Self.id)", "--regid=\(Self.id)", "--clear-groups", "--no-new-privs",
            "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service",
        ]
        return ["-c", script, "sh", dataDirectory, stateDirectory] + options + command
    }

    /// Creates the directories that Caddy uses.
    package func prepare() throws {
        for path in [dataDirectory, stateDirectory, "\(stateDirectory)/tls", "\(stateDirectory)/versions"] {
            try Disk.makeDirectory(path)
            // Independent of the umask.
            guard chmod(path, 0o755) == 0 else { throw Disk.failure("change the mode of", path) }
        }
        for path in ["storage", "logs", "home"].map({ "\(dataDirectory)/\($0)" }) + ["\(stateDirectory)/admin"] {
            try Disk.makeDirectory(path, mode: 0o700)
            var status = stat()
            if stat(path, &status) == 0, status.st_uid != Self.id { try Self.takeOwnership(of: path) }
        }
    }

    /// Changes the top directory last, so that Caddy cannot modify the tree while root walks it.
    private static func takeOwnership(of path: String) throws {
        var status = stat()
        if lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR {
            for name in try Disk.names(in: path) { try takeOwnership(of: "\(path)/\(name)") }
        }
        guard lchown(path, id, id) == 0 || errno == ENOENT else { throw Disk.failure("change the owner of", path) }
    }
}
