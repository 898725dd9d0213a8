import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarRPC
import StellarTransfer
import SwiftProtobuf
import SystemPackage

struct Copy: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "cp",
        abstract: "Copy files between a replica and this machine.",
        usage: "sctl [global options] cp [--node <node>] <from> <to>",
        discussion: """
            Write a path in a replica as NAME:PATH, where NAME is an app, a service or a replica. A path that starts \
            with / or . is always local. If <to> is an existing directory, the files are copied into it and replace \
            any with the same names. Only one replica gets the files, so name it if the service has several.

            The replica may be stopped or crashing. Copied files belong to you, or to the container's user. They \
            have the source's permissions, but a local file that is replaced never becomes accessible to more users.

            EXAMPLES:
              sctl cp shop.db:/data/dump.sql .          # Copy from a replica
              sctl cp ./site shop.web.0:/usr/share/www  # Copy to a replica
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var replica: ReplicaIndexOption

    @Option(node: "Use a replica on this node.")
    var node: String?

    @Argument(help: ArgumentHelp("The file or directory to copy: a local path or NAME:PATH.", valueName: "from"))
    var source: String

    @Argument(help: ArgumentHelp("The destination: a local path or NAME:PATH.", valueName: "to"))
    var destination: String

    /// A local path, or a path in a container.
    enum Place: Equatable {
        case here(String)
        case there(name: String, path: String)

        /// Parses `PATH` or `NAME:PATH`. A path that starts with `/` or `.` is local even if it contains a colon.
        init(_ text: String) {
            guard let colon = text.firstIndex(of: ":"), colon != text.startIndex, !text.hasPrefix("/"),
                !text.hasPrefix(".")
            else {
                self = .here(text)
                return
            }
            self = .there(name: String(text[..<colon]), path: String(text[text.index(after: colon)...]))
        }

        var path: String {
            switch self {
            case .here(let path), .there(_, let path): path
            }
        }
    }

    func validate() throws {
        let places = [Place(source), Place(destination)]
        switch (places[0], places[1]) {
        case (.there, .here), (.here, .there): break
        default:
            throw ValidationError("one path must be local and the other in a replica, such as shop.web:/tmp")
        }
        for place in places where place.path.isEmpty {
            throw ValidationError("a path is empty; use / for the root directory")
        }
    }

    func run() async throws {
        switch (Place(source), Place(destination)) {
        case (.there(let name, let path), .here(let target)):
            try await fetch(resolved(name), Self.rooted(path), to: target)
        case (.here(let path), .there(let name, let target)):
            try await send(path, to: resolved(name), Self.rooted(target))
        default: break
        }
    }

    /// As on Docker, a relative path in a container starts at its root, and not at its working directory.
    private static func rooted(_ path: String) -> String { path.isAbsolutePath ? path : "/\(path)" }

    private func resolved(_ name: String) async throws -> String {
        try await replica.applied(to: resolver(project).target(name, for: .read))
    }

    /// Splits a path into its parent directory and its last component. For example, `a/b/` gives `a` and `b`.
    static func parts(of path: String) -> (directory: String, name: String) {
        var path = path[...]
        while path.count > 1, path.last == "/" { path.removeLast() }
        guard let slash = path.lastIndex(of: "/") else { return (".", String(path)) }
        let name = path[path.index(after: slash)...]
        let directory = slash == path.startIndex ? "/" : String(path[..<slash])
        // `/`, `.` and `..` have no usable name, so archive the directory's contents instead.
        return name.isEmpty || name == "." || name == ".." ? (String(path), ".") : (directory, String(name))
    }

    /// A shell script that writes `$1` in the directory `$0` to stdout as a tar archive. By default, the tar of
    /// macOS adds `._*` files and extended attributes. Without `./`, it would read a name that starts with `@` as another archive.
    /// For a missing file it writes an empty archive, so that the receiving tar does not complain.
    private static let pack = #"""
        [ -e "$0/$1" ] || [ -L "$0/$1" ] || { head -c 10240 /dev/zero; exit \#(missingStatus); }
        case $(tar --version 2> /dev/null) in bsdtar*) plain=--no-xattrs ;; *) plain= ;; esac
        export COPYFILE_DISABLE=1; exec tar -cf - $plain -C "$0" "./$1"
        """#
    private static let missingStatus: Int = Int(ReplicaExecCopy.missingStatus)
    /// The shell's exit status for a missing program.
    private static let noToolsStatus: Int = 127
    /// A shell script that extracts a tar archive from stdin to `$0`. Unless it is copying into a directory, it
    /// extracts to a temporary directory and renames, so that a failure leaves no partial copy. If the archive is empty
    /// it fails silently, because the sender reports the error.
    private static let unpack = #"""
        if [ -d "$0" ]; then exec tar -xof - -C "$0"; fi
        [ "$1" != . ] || { mkdir "$0" && exec tar -xof - -C "$0"; exit 1; }
        to=$0
        if [ -L "$0" ]; then
            to=$(readlink -f "$0") && { [ -f "$to" ] || [ ! -e "$to" ]; } || { echo "$0 is not a link to a file" >&2; exit 1; }
        fi
        new=$to.$$.new
        trap 'rm -rf "$new"; exit 130' INT TERM HUP
        mkdir "$new" && tar -xof - -C "$new" && { [ -e "$new/$1" ] || [ -L "$new/$1" ]; } && mv "$new/$1" "$to"
        status=$?
        rm -rf "$new"
        exit $status
        """#

    // MARK: Streams

    private func fetch(_ name: String, _ path: String, to target: String) async throws {
        let parts = Self.parts(of: path)
        try check(
            await Self.receive(parts.name, at: target) {
                let status: Int = try await run(
                    in: name,
                    Self.pack,
                    [parts.directory, parts.name],
                    input: nil,
                    output: $0
                )
                guard status == Self.noToolsStatus else { return status }
                var command: ExecCommand = ExecCommand([], in: .replica(name))
                command.copy = .with { ($0.path, $0.name) = parts }
                return try await run(command, output: $0) { _ in }
            }
        )
    }

    /// Unpacks the untrusted archive that `write` sends to a descriptor, and moves only its entry `name` to `target`.
    static func receive(_ name: String, at target: String, write: (CInt) async throws -> Int) async throws -> ExitCodes
    {
        let isDirectory = try isDirectory(destination: target)
        return try await ScratchDirectory.during(in: isDirectory ? target : parts(of: target).directory) { scratch in
            // The script cleans up after a failure, because sctl may have been killed.
            let script =
                #"trap : INT TERM HUP; (\#(ScratchDirectory.unpackScript)) || { s=$?; rm -rf "${0%/files}"; exit $s; }"#
            let codes = try await withLocalScript(script, [scratch, "-"], mode: "w") { pipe in
                do { return try await write(pipe) } catch {
                    // Otherwise tar would complain before the real error is shown.
                    _ = try? FileBytes.write([UInt8](repeating: 0, count: 10240), to: pipe)
                    throw error
                }
            }
            let entry = name == "." ? scratch : "\(scratch)/\(name)"
            guard codes.local == 0, codes.container != missingStatus else { return codes }
            var status = stat()
            guard lstat(entry, &status) == 0 else { return (codes.container, 1) }
            // The next copy to the same destination would follow the link.
            guard isDirectory || status.st_mode & S_IFMT != S_IFLNK else {
                throw Failure(
                    "\(name) is a symbolic link; copy the path that it points to, or copy it into an existing directory"
                )
            }
            try ScratchDirectory.merge(
                Array(entry.utf8),
                into: Array((isDirectory ? "\(target)/\(name)" : target).utf8)
            )
            return codes
        }
    }

    /// - Throws: ``Failure`` if the copy would replace a device, a pipe or a link, such as `/dev/stdout`.
    private static func isDirectory(destination: String) throws -> Bool {
        if access("\(destination)/.", F_OK) == 0 { return true }
        var status = stat()
        if lstat(destination, &status) != 0 || [S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT) { return false }
        throw Failure(
            "\(destination) is a link, device or pipe; copy to a file, or print with: \(Remedy("exec", "NAME", "--", "cat", "PATH"))"
        )
    }

    private func send(_ path: String, to name: String, _ target: String) async throws {
        guard access(path, F_OK) == 0 else {
            let cause = Errno(rawValue: errno)
            throw Failure("\(path): \(cause)", status: cause == .noSuchFileOrDirectory ? .notFound : .failure)
        }
        let parts = Self.parts(of: path)
        let codes: ExitCodes = try await Self.withLocalScript(Self.pack, [parts.directory, parts.name], mode: "r") {
            try await run(in: name, Self.unpack, [target, parts.name], input: $0, output: STDERR_FILENO)
        }
        guard codes.container == Self.noToolsStatus else { return try check(codes) }
        guard let parent = OpenDirectory(Array("\(parts.directory)/.".utf8)) else {
            throw Failure("\(parts.directory): \(Errno(rawValue: errno))")
        }
        var command: ExecCommand = ExecCommand([], in: .replica(name))
        command.copy = .with { ($0.path, $0.name, $0.upload) = (target, parts.name, true) }
        command.hasInput = true
        let status: Int = try await run(command, output: STDERR_FILENO) { process in
            var packer: TreePacker = TreePacker(Array(parts.name.utf8), in: parent, for: .unpacker)
            do {
                while let bytes = try packer.next() { try await process.write(bytes) }
            } catch let error as StellarError where error.code == .failedPrecondition {
                // The node then reports the archive as incomplete.
                console.note(error.message.singleLine)
            }
            try await process.closeInput()
        }
        try check((status, 0))
    }

    typealias ExitCodes = (container: Int, local: Int)

    /// Runs a local shell script, and gives `body` a pipe to its stdin (mode `w`) or from its stdout (mode `r`).
    private static func withLocalScript(
        _ script: String,
        _ arguments: [String],
        mode: String,
        _ body: (CInt) async throws -> Int
    ) async throws -> ExitCodes {
        let words = (["sh", "-c", script] + arguments).map(\.shellQuoted)
        guard let stream = openShellPipe("exec " + words.joined(separator: " "), mode: mode) else {
            throw Failure("cannot start sh: \(Errno(rawValue: errno))")
        }
        let status: Int
        do {
            status = try await body(fileno(stream))
        } catch {
            closeShellPipe(stream)
            throw error
        }
        let end = Int(closeShellPipe(stream))
        // As in a shell, a signal counts as 128 plus its number.
        return (status, end & 0x7F == 0 ? end >> 8 : 128 + end & 0x7F)
    }

    /// If both sides have failed, reports the container's failure.
    private func check(_ codes: ExitCodes) throws {
        guard codes.container != Self.missingStatus else {
            throw Failure("\(source) not found, or the container's user cannot open its directory", status: .notFound)
        }
        guard codes.container == 0 else {
            let advice: String =
                "It runs as the container's user. For root's files: \(Remedy("exec", "--user", "root"))"
            throw Failure("the copy failed in the container (exit code \(codes.container))", notes: [advice])
        }
        guard codes.local == 0 else { throw Failure("the copy failed on this machine (exit code \(codes.local))") }
    }

    /// Runs a script in the container. Returns its exit status, or ``noToolsStatus`` if the image lacks sh or tar.
    private func run(
        in name: String,
        _ script: String,
        _ arguments: [String],
        input: Int32?,
        output: Int32
    ) async throws -> Int {
        let guarded: String = "command -v tar > /dev/null || exit \(Self.noToolsStatus)\n\(script)"
        var command: ExecCommand = ExecCommand(["sh", "-c", guarded] + arguments, in: .replica(name))
        command.copy = ReplicaExecCopy()
        command.hasInput = input != nil
        do {
            return try await run(command, output: output) { if let input { try await $0.sendInput(of: input) } }
        } catch is ExecError {
            return Self.noToolsStatus
        }
    }

    private func run(
        _ command: ExecCommand,
        output: Int32,
        feed: @escaping @Sendable (ExecProcess) async throws -> Void
    ) async throws -> Int {
        var command: ExecCommand = command
        command.node = node
        return try await withCluster { [command] client in
            try await withThrowingTaskGroup(of: Void.self) { group in
                defer { group.cancelAll() }
                return try await client.exec(command) { event in
                    switch event {
                    case .notice(let text): console.note(text.singleLine)
                    case .started(let process): group.addTask { try await feed(process) }
                    case .output(let bytes): _ = try FileBytes.write(bytes, to: output)
                    case .errorOutput(let bytes):
                        for line in bytes.split(separator: UInt8(ascii: "\n")) {
                            console.note(String(decoding: line, as: UTF8.self).singleLine)
                        }
                    }
                }
            }
        }
    }
}
