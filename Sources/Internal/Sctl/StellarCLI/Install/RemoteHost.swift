import CStellarPackaging
import StellarAPI
import StellarCore
import StellarPlatform

/// An SSH connection to a server, which runs the commands of `Packaging/node.sh` as root.
///
/// It uses the system's `ssh` with the user's configuration. All commands share one connection, so the user logs in once.
final class RemoteHost {
    /// The exit status of the script's command `upload` if its input stalls or ends early.
    private static let uploadIncomplete = 3

    /// Ends whatever the user's shell prints when it starts.
    private static let outputMarker = "stellar-output"

    let target: SSHHost
    /// A local directory for the socket of the shared connection.
    private let controlDirectory: String
    /// A temporary directory on the host, for the script and its files.
    private var directory: String?
    private var sudo: [String] = []
    private(set) var password: [UInt8] = []
    private var compression = ["-C"]
    /// The connection that carries this one, and must stay open as long.
    private var jump: RemoteHost?
    private var options: [String] = []
    private var usesUsersConnection = false

    private init(_ target: SSHHost) throws {
        self.target = target
        // The path of a Unix socket must be short.
        var template = Array("/tmp/sctl-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else {
            throw Failure("cannot create a directory in /tmp on this machine: \(String(cString: strerror(errno)))")
        }
        controlDirectory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Connects to a host and uploads the script. If sudo needs a password, this asks for it.
    ///
    /// - Parameter options: Arguments for ssh, which override those of `target` and the user's configuration.
    /// - Throws: ``Failure`` if the host cannot be reached, or the user cannot become root.
    static func connect(
        to target: SSHHost,
        compressed: Bool = true,
        through jump: RemoteHost? = nil,
        options: [String] = []
    ) throws -> RemoteHost {
        let host = try RemoteHost(target)
        if !compressed { host.compression = [] }
        host.jump = jump
        host.options = options
        if let jump {
            let words = (jump.arguments + [SSHHost.relayCommand(to: [])]).map(\.shellQuoted).joined(separator: " ")
            host.options += ["-o", "ProxyCommand=ssh \(words.replacing("%", with: "%%")) %h %p"]
        }
        host.usesUsersConnection = host.options.isEmpty && target.hasUsersConnection
        let user = try host.lastLine(of: "id -u")
        guard UInt32(user) != nil else {
            throw Failure("\(host.name) \(SSHHost.refusal(saying: user.singleLine.nonEmpty))", status: .denied)
        }
        // The path is passed to the remote shell, so accept only the form that mktemp produces.
        let directory = try host.lastLine(of: "mktemp -d /tmp/stellar.XXXXXXXX")
        guard directory.wholeMatch(of: #//tmp/stellar\.[A-Za-z0-9]{8}/#) != nil else {
            throw Failure("\(host.name): cannot create a directory in /tmp")
        }
        host.directory = directory
        if user != "0" { try host.setUpSudo() }
        try host.send(Array(String(cString: stellar_node_script()).utf8), to: "cat > \(directory)/node.sh")
        return host
    }

    deinit {
        // Without the shared connection, this would ask for a login again.
        let reuse = ["-o", "ControlMaster=no", "-o", "ProxyCommand=false"] + arguments
        if let directory { _ = try? Program("ssh").run(reuse + ["rm -rf \(directory)"], isQuiet: true) }
        if !usesUsersConnection { _ = try? Program("ssh").run(control("exit"), isQuiet: true) }
        unlink("\(controlDirectory)/ssh")
        unlink(forwardSocket)
        rmdir(controlDirectory)
    }

    var name: String { target.destination }

    /// Runs a command of the script, and returns its output.
    ///
    /// - Throws: ``Failure`` with the script's error message.
    @discardableResult
    func run(_ command: String, _ arguments: [String] = [], input: String = "") throws -> String {
        let words = sudo + ["sh", "\(directory ?? "")/node.sh", command] + arguments
        let result = try ssh(words.map(\.shellQuoted).joined(separator: " "), input: password + input.utf8)
        guard result.status != 0 else { return result.output }
        let lines = result.output.split(whereSeparator: \.isNewline).map(String.init)
        throw Failure(
            "\(name): \(lines.first ?? "the step \"\(command)\" failed")",
            notes: lines.dropFirst().map { "  \($0)" }
        )
    }

    /// The local command that runs `words` as root on the host. Its input must start with ``password``.
    func command(_ words: [String]) -> [String] {
        ["ssh"] + arguments + [(sudo + words).map(\.shellQuoted).joined(separator: " ")]
    }

    private var forwardSocket: String { "\(controlDirectory)/api" }
    private func remoteForward(port: Int) -> [String] { ["-R", "127.0.0.1:\(port):\(forwardSocket)"] }

    /// Forwards the API port on this host's 127.0.0.1 to another host's API, through this machine.
    func forwardAPI(to other: RemoteHost, port: Int) throws {
        try other.forward(["-L", "\(forwardSocket):127.0.0.1:\(port)"])
        try forward(remoteForward(port: port))
    }

    func cancelAPIForward(port: Int) {
        _ = try? Program("ssh").run(control("cancel", remoteForward(port: port)), isQuiet: true)
    }

    private func forward(_ option: [String]) throws {
        if try Program("ssh").run(control("forward", option)) { return }
        throw Failure("\(name): cannot forward a port; set AllowTcpForwarding to yes in its sshd_config")
    }

    /// Describes the host.
    ///
    /// - Parameter peer: The address of another node. The host's own address is the one that it would use to reach this one.
    func facts(reaching peer: IPv4Address? = nil) throws -> HostDescription {
        try HostDescription(parsing: try run("facts", peer.map { ["\($0)"] } ?? []), host: name)
    }

    /// Uploads the daemon, its systemd unit and `sctl`, for the commands `install` and `upgrade`.
    func upload(_ binary: NodeBinary) throws {
        let size = binary.bytes.count + (binary.client?.count ?? 0) + (binary.caddy?.count ?? 0)
        let files =
            binary.name + (binary.client == nil ? "" : " and sctl") + (binary.caddy == nil ? "" : ", with Caddy")
        Console.current.note("Uploading \(files) (\(HumanSize.format(UInt64(size))))")
        if let client = binary.client { try upload(client, as: "sctl") }
        if let caddy = binary.caddy { try upload(caddy, as: "stellar-caddy") }
        try upload(binary.bytes, as: "stellar")
        try uploadUnit()
    }

    func uploadUnit() throws {
        try upload(Array(String(cString: stellar_service_unit()).utf8), as: "stellar.service")
    }

    /// Replaces `/etc/stellar.json`.
    func write(_ configuration: NodeConfiguration) throws {
        try upload(Array(configuration.text.utf8), as: "stellar.json")
        try run("configure")
    }

    private func upload(_ bytes: [UInt8], as file: String) throws {
        try send(bytes, to: "sh \(directory ?? "")/node.sh upload \(file) \(bytes.count)")
    }

    private func send(_ bytes: [UInt8], to command: String) throws {
        let result = try ssh(command, input: bytes)
        guard result.status != 0 else { return }
        let reason =
            result.status == Self.uploadIncomplete
            ? "the upload stalled or was cut short; check the connection"
            : "cannot write to /tmp; make sure that it has 200 MB free"
        throw Failure("\(name): \(reason), and try again")
    }

    private func setUpSudo() throws {
        let advice = "connect as root, or as a user who may run sudo"
        guard try ssh("command -v sudo").status == 0 else {
            throw Failure("\(name): sudo is not installed; \(advice)", status: .denied)
        }
        sudo = ["sudo", "-n"]
        guard try ssh("sudo -kn true 2> /dev/null").status != 0 else { return }
        guard Console.current.isInteractive else {
            throw Failure("\(name): sudo needs a password; run this in a terminal, or connect as root", status: .denied)
        }
        sudo = ["sudo", "-kS", "--prompt="]
        // The address may come from the cluster, so show all that decides which machine gets the password.
        var recipient = name
        if let port = target.port { recipient += " port \(port)" }
        if let jump { recipient += " through \(jump.name)" }
        password = try Console.current.readSecret(prompt: "sudo password for \(recipient)") + [UInt8(ascii: "\n")]
        guard try ssh("sudo -kS --prompt= true 2> /dev/null", input: password).status == 0 else {
            throw Failure("\(name): sudo refused; check the password, or \(advice)", status: .denied)
        }
    }

    private func lastLine(of command: String) throws -> String {
        String(try ssh(command).output.split(whereSeparator: \.isNewline).last ?? "")
    }

    private var arguments: [String] {
        let own = ["-o", "ControlPath=\(controlDirectory)/ssh", "-o", "ControlMaster=auto", "-o", "ControlPersist=10m"]
        return (usesUsersConnection ? ["-o", "ControlMaster=no"] : own) + compression + options + target.arguments
    }

    /// The arguments that send a command to the shared connection. It must not apply the forwards of the user's configuration.
    private func control(_ command: String, _ forward: [String] = []) -> [String] {
        ["-O", command, "-o", "ClearAllForwardings=no"] + (usesUsersConnection ? [] : ["-F", "none"]) + forward
            + arguments
    }

    private func ssh(_ command: String, input: [UInt8] = []) throws -> (status: Int, output: String) {
        let result: (status: Int, output: String)
        do {
            result = try Program("ssh").output(of: arguments + ["echo \(Self.outputMarker); \(command)"], input: input)
        } catch var failure as Failure where failure.status == .interrupted {
            failure.notes = ["The current step may still finish on \(name). It is safe to run this command again."]
            throw failure
        }
        guard result.status == SSHHost.connectionFailedStatus else {
            let start = result.output.firstRange(of: "\(Self.outputMarker)\n")?.upperBound ?? result.output.startIndex
            return (result.status, String(result.output[start...]))
        }
        let message =
            directory == nil
            ? "cannot connect to \(name); check that \"ssh \(target.port.map { "-p \($0) " } ?? "")\(name.shellWord)\" works"
            : "lost the connection to \(name); it is safe to run this command again"
        throw Failure(message, status: .unavailable)
    }
}

extension SSHHost {
    /// Parses a command-line argument: `[USER@]HOST[:PORT]`, optionally after `ssh://`.
    init(argument: String) throws {
        guard let host = SSHHost(argument.hasPrefix("ssh://") ? argument : "ssh://\(argument)"),
            !host.destination.hasSuffix("@")
        else {
            throw Failure("invalid host \(quoted(argument)); use [USER@]HOST[:PORT], such as root@203.0.113.7")
        }
        self = host
    }
}
