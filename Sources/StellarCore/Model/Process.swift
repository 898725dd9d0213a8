extension Service {
    /// The command, user, environment and working directory of a container's process.
    public struct Process: Sendable, Hashable {
        /// The numeric user ID. If `uid`, ``gid`` and ``user`` are all `nil`, the process runs as the image's user.
        public var uid: UInt32?
        /// The numeric group ID. If ``uid`` is set and this is `nil`, the process runs in group 0.
        public var gid: UInt32?
        /// The user as `NAME`, `NAME:GROUP`, `UID` or `UID:GID`.
        ///
        /// Names are looked up in the image's `/etc/passwd` and `/etc/group`. This cannot be combined with ``uid`` or
        /// ``gid``.
        public var user: String?
        /// The full command line, which replaces both the image's entrypoint and its command. If empty, they are kept.
        public var args: [String]
        /// Replaces the image's entrypoint and clears its command, unless empty. This cannot be combined with ``args``.
        public var entrypoint: [String] = []
        /// Runs the command without the image's entrypoint. This has no effect with ``args`` or ``entrypoint``.
        public var skipsEntrypoint: Bool = false
        /// Replaces the image's command, unless empty. This cannot be combined with ``args``.
        public var command: [String] = []
        /// Environment variables, as `KEY=value`. They override the image's variables of the same name.
        public var env: [String]
        /// The working directory, as an absolute path. If `nil`, the image's working directory is used.
        public var workdir: String?

        /// Creates a process. The defaults run the image's command as the image's user.
        public init(
            uid: UInt32? = nil,
            gid: UInt32? = nil,
            user: String? = nil,
            args: [String] = [],
            env: [String] = [],
            workdir: String? = nil
        ) {
            self.uid = uid
            self.gid = gid
            self.user = user
            self.args = args
            self.env = env
            self.workdir = workdir
        }
    }
}

extension Service.Process {
    /// The sorted names of the variables that differ between two lists of `NAME=VALUE`, in which later entries win.
    package static func variables(differingBetween one: [String], and other: [String]) -> [String] {
        let entries = [one, other].map { list in
            Dictionary(list.filter { $0.contains("=") }.map { (String($0.prefix { $0 != "=" }), $0) }) { $1 }
        }
        return Set(entries.flatMap(\.keys)).filter { entries[0][$0] != entries[1][$0] }.sorted()
    }
}
