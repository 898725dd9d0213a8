import StellarCompose
import StellarCore

/// Downloads remote build contexts, so that builders get only local directories that have been checked.
struct ContextDownloads {
    /// Creates the directory `$0`, and defines `run`, which passes on the signal that cancels a download.
    private static let prelude = #"umask 022; mkdir "$0"; run() { "$@" & trap "kill $!; exit 1" INT TERM; wait $!; }; "#

    /// Checks out the reference `$2` of the repository `$1` in `$0`, and keeps `.git` only if `$3` is `true`.
    ///
    /// Submodules must not name local repositories, and a relative `core.hooksPath` of the user would run the repository's files.
    /// Some servers support no shallow fetches, or none by commit.
    private static let gitScript = #"""
        unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE GIT_OBJECT_DIRECTORY GIT_COMMON_DIR GIT_QUARANTINE_PATH
        export GIT_ALLOW_PROTOCOL=http:https:git:ssh
        git() { run env git -C "$0" -c core.hooksPath=/dev/null -c core.fsmonitor= "$@"; }
        git init -q
        git remote add -- origin "$1"
        commit=FETCH_HEAD
        if ! git fetch -q --depth 1 -- origin "$2" 2> /dev/null && ! git fetch -q -- origin "$2"; then
            case $2 in *[!0-9a-f]*) exit 1; esac
            git fetch -q origin
            commit=$2
        fi
        git checkout -q --detach "$commit"
        git submodule -q update --init --recursive
        [ "$3" = true ] || find "$0" -name .git -prune -exec rm -rf {} +
        """#

    /// Stops a wrong URL from filling the disk. Older versions of curl check only a size that the server announces.
    private static let maximumArchiveSize: Int64 = 8 << 30

    /// Downloads the tar archive or Dockerfile `$1` to `$0`.
    private static let archiveScript = #"""
        run curl -fsSL --globoff --proto =http,https --max-filesize \#(maximumArchiveSize) -o "$0.download" --url "$1"
        set -- "$0.download"
        [ -n "$(tar -tf "$1" 2> /dev/null | head -n 1)" ] || exec mv "$1" "$0/Dockerfile"
        \#(ScratchDirectory.unpackScript)
        """#

    private let scratch: String
    private let progress: ClusterClient.ProgressHandler
    /// The directories, by the arguments of their script. Services that name the same branch get the same commit.
    private var directories: [[String]: String] = [:]

    /// Calls `body` with builds whose contexts are all local, and then deletes the downloads.
    static func with<Result>(
        _ builds: [ServiceBuild],
        progress: @escaping ClusterClient.ProgressHandler,
        _ body: ([ServiceBuild]) async throws -> Result
    ) async throws -> Result {
        let contexts = builds.flatMap { [$0.settings.context] + $0.settings.additionalContexts.values }
        guard contexts.contains(where: LexicalPath.isRemote) else { return try await body(builds) }
        return try await ScratchDirectory.during { scratch in
            var downloads = Self(scratch: scratch, progress: progress)
            var local: [ServiceBuild] = []
            for build in builds { local.append(try await downloads.makeLocal(build)) }
            return try await body(ServiceBuilds.ordered(local))
        }
    }

    private init(scratch: String, progress: @escaping ClusterClient.ProgressHandler) {
        self.scratch = scratch
        self.progress = progress
    }

    private mutating func makeLocal(_ build: ServiceBuild) async throws -> ServiceBuild {
        var build = build
        for (name, source) in build.settings.additionalContexts {
            guard let remote = RemoteContext(source) else { continue }
            let inputs = try await download(remote, for: build)
            build.settings.additionalContexts[name] = try inputs.contextDirectory("./\(remote.subdirectory)")
        }
        if let remote = RemoteContext(build.settings.context) {
            let inputs = try await download(remote, for: build)
            build.settings.context = "./\(remote.subdirectory)"
            try inputs.resolveContext(of: &build.settings)
            build.dockerfile = inputs.dockerfile(of: build.settings)
        }
        return build
    }

    private mutating func download(_ remote: RemoteContext, for build: ServiceBuild) async throws -> BuildInputs {
        let keepsGit = ["1", "true"].contains { build.settings.args.contains("BUILDKIT_CONTEXT_KEEP_GIT_DIR=\($0)") }
        let arguments = [remote.url, remote.gitReference ?? "", "\(keepsGit)"]
        let directory = directories[arguments] ?? "\(scratch)/\(directories.count)"
        if directories.updateValue(directory, forKey: arguments) == nil {
            // The URL may contain a password.
            await progress(.message("Downloading a build context of \(build.service)"))
            let (program, script) = remote.gitReference == nil ? ("curl", Self.archiveScript) : ("git", Self.gitScript)
            let words = ["/bin/sh", "-ec", Self.prelude + script, directory] + arguments
            guard try await LocalProgram.run(words) else {
                let advice =
                    LocalProgram.isInstalled(program)
                    ? "see the error of \(program) above" : "install \(program) on this machine"
                throw StellarError(.unknown, "\(build.service): cannot download a build context; \(advice)")
            }
        }
        return BuildInputs(service: build.service, directory: directory, reader: .confined(to: directory))
    }
}
