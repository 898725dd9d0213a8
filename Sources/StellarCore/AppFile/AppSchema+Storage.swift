/// Mounts, volumes, files and secrets.
extension AppSchema {
    static let mount = JSONSchema.object(
        required: ["destination"],
        [
            (
                "type", .words(Mount.knownTypes),
                "A file system type, or `content` for files of the project. Default: `bind`."
            ),
            (
                "source", .string,
                """
                The absolute path on the node. Required for a bind mount. If it does not exist, the replica does \
                not start, unless `create` is true. With the type `content`, a path in the project such as `./site` \
                is pushed as an image and mounted read-only.
                """
            ),
            (
                "destination", absolutePath,
                "The absolute path in the container. It cannot be `/`, or the destination of another mount."
            ),
            (
                "options", .strings,
                """
                Options of mount(8), one per entry, such as `ro`, `rbind` or `size=64m`. `ro` also applies to \
                mounts below the source. For a bind mount, an unknown option is an error.
                """
            ),
            ("create", .boolean, "If true, a bind mount's source directory is created at its first use."),
        ]
    )
    .described(
        """
        A bind mount pins each replica to the node where it first starts. The replica stays there during updates, and \
        does not move if the node fails or is drained. Stellar chooses a node that has the path, and remembers it \
        after the app is removed. Services run together if one writes to a path that another mounts, and so do the \
        replicas of a service with a writable `create` mount. Set `node` to choose the node yourself.

        Paths that every node has do not pin a replica. These are `/etc/localtime` and `/etc/timezone`, and read-only \
        mounts in `/proc`, `/sys`, `/dev`, `/run`, `/var/run`, `/lib/modules`, `/usr/lib/modules`, \
        `/usr/share/zoneinfo`, `/etc/machine-id` and `/etc/os-release`.

        The `deploy` role can mount `tmpfs`, `mqueue` and the directories in the daemon's `AllowedMounts`. Other \
        mounts need the `admin` role. So does a mount, volume, file or secret in `/proc`, `/sys` or `/dev` (except \
        `/dev/shm`).

        Paths can have up to \(PathRule.maximumLength) bytes, and cannot contain `..`.
        """
    )

    static let volume = JSONSchema.object(
        required: ["name", "destination"],
        [
            ("name", name, "The volume's name: a DNS label."),
            (
                "destination", absolutePath,
                "The absolute path in the container. It cannot be `/`, or the destination of a mount."
            ),
            ("read_only", .boolean, "If true, the container cannot write to the volume."),
            (
                "subpath", .string,
                """
                A directory in the volume to mount, which is created if it is missing. One subpath of a volume \
                cannot be inside another. Default: the whole volume.
                """
            ),
            (
                "source", .string,
                """
                A directory in the project, such as `./config`, whose files each deploy merges into the volume. For \
                a single file, also set `subpath` to its name.
                """
            ),
            ("seed", .string, "The version of `source` that was uploaded. `sctl deploy` sets it."),
            ("external", .boolean, "If true, the volume must exist before the deploy."),
            ("nocopy", .boolean, "If true, a new volume does not start with the image's files."),
            (
                "scope", .words(of: Volume.Scope.self),
                """
                With `app`, all services that use this name share one volume and run on its node. With `replica`, \
                each replica has its own volume. Required if several replicas of a service write to the volume; a \
                global service needs `replica`. Default: `app`.
                """
            ),
        ]
    )
    .described("The short form is `NAME:DESTINATION`, such as `data:/data`. Append `:ro` for a read-only mount.")

    static let standby = JSONSchema.object([
        (
            "copies", .integer(1...StandbyPolicy.maximumCopies),
            "The number of other nodes that keep a copy. Default: \(StandbyPolicy().copies)."
        ),
        (
            "every", .duration,
            """
            The time between updates of a copy, \(text(AppDecoder.standbyIntervals)). Default: \
            \(text(StandbyPolicy().every)).
            """
        ),
        (
            "start_alone_after", .duration,
            """
            How long the volume's node waits for another node after a reboot, \(text(AppDecoder.standbyIntervals)). \
            The service then starts, even though a copy may have been promoted. By default, it keeps waiting.
            """
        ),
    ])

    static let file = JSONSchema.object(
        required: ["destination"],
        [
            (
                "source", .string,
                "A file or directory on the machine that runs `sctl`, relative to the project directory."
            ),
            ("content", .string, "The text of the file. It counts toward the app file's size limit."),
            ("digest", .string, "The hash of content that was uploaded for this app earlier."),
            (
                "destination", absolutePath,
                """
                The absolute path in the container, other than `/`. It can be inside a volume or another entry, or \
                contain them.
                """
            ),
            ("read_only", .boolean, "If true, the container cannot change its copy."),
            (
                "mode", .string(matching: "^0*[0-7]{1,3}$"),
                """
                The permissions in octal, up to `0777`. For a directory, they apply to every file in it. Default: \
                those of the source, or `0644` for `content`.
                """
            ),
            ("uid", userID, "The owner. Default: the user of the container's process."),
            ("gid", userID, "The group. Default: the group of the container's process."),
        ]
    )
    .described(
        """
        The short form is `SOURCE:DESTINATION`, such as `./nginx.conf:/etc/nginx/nginx.conf`. Append `:ro` to make it \
        read-only. An object has exactly one of `source`, `content` and `digest`.

        Each container gets its own copy, and changes to it are lost when the container is replaced. Files do not pin \
        a service to a node. A file or directory can have up to \(FileTree.maximumSize / 1_000_000) MB and \
        \(FileTree.maximumEntries) entries, and an app up to \(FileTree.maximumSizePerApp / 1_000_000) MB. The `view` \
        role cannot see `files`.

        The project directory is the directory of the app file, or the working directory if the file comes from stdin. \
        If a source is outside it, `sctl` uploads it and prints a note. A symbolic link is replaced with a copy of its \
        target. A link that points outside both the project directory and the source is an error. Permissions and \
        empty directories are kept; owners, times and setuid bits are not.

        `sctl` replaces each `source` with a `digest`, which is what `sctl apps inspect --format file` prints. You can \
        deploy that output again while the app still has the content, but not to another app or cluster. Every node \
        stores the content while the app or its history uses it. Unused content is deleted after one to two hours, but \
        not while a node is unreachable.
        """
    )

    static let secretFile = JSONSchema.object(
        required: ["name"],
        [
            ("name", .string, "The secret's name."),
            ("destination", .string, "The absolute path in the container. Default: `/run/secrets/NAME`."),
            ("mode", .string, "The file's permissions in octal. Default: `0444`."),
            ("uid", userID, "The file's owner. Default: 0 if everyone may read it, otherwise the process's user."),
            ("gid", userID, "The file's group. Default: 0."),
        ]
    )
    .described("The short form is the secret's name. The file is read-only, and is stored on a tmpfs.")
}
