import StellarCore

/// The commands and options of Docker Compose that `sctl` spells differently, or lacks. `ComposeHelpTests` compares this table
/// with Compose's help.
enum ComposeEquivalents {
    enum Equivalent {
        /// These words take its place.
        case use([String])
        /// The option and its value are left out.
        case ignoreWithValue
        /// It is refused with this advice.
        case advice(String)

        /// The flag asks for what `sctl` does anyway, or only for other decoration of the output.
        static let ignore = use([])
    }

    /// - Parameter services: The user's arguments, for the advice.
    static func command(_ name: String, services: [String]) -> Equivalent? {
        let all = services.map { " \($0.shellWord.withoutRemedies)" }.joined()
        let one = services.first ?? "SERVICE"
        return switch name {
        case "up": .use(["deploy", "--start", "--follow"])
        case "down": .use(["stop", "--down"])
        case "status": .use(["ps"])
        case "build", "push":
            .advice(
                "A deploy builds the images and sends them to the cluster: \(Remedy("up", "-d", "--build"))\(all)\nTo run a command in a new image first: \(Remedy("run", "--build", one, "COMMAND"))\nTo \(name) without deploying: docker compose \(name)\(all)"
            )
        case "pull":
            .advice("To pull the newest images and deploy them: \(Remedy("up", "-d", "--pull", "always"))\(all)")
        case "kill":
            .advice("To stop: \(Remedy("stop"))\(all)\nTo send a signal: \(Remedy("exec", one, "kill", "-HUP", "1"))")
        case "pause": .advice("Replicas cannot be paused. To stop them: \(Remedy("stop"))\(all)")
        case "unpause": .advice("Replicas cannot be paused. To start stopped ones: \(Remedy("start"))\(all)")
        case "attach":
            .advice("To see the output: \(Remedy("logs", "-f"))\(all)\nTo open a shell: \(Remedy("exec", one, "sh"))")
        case "wait": .advice(runToCompletion(one))
        case "watch": .advice("After each change, run: \(Remedy("up", "-d"))\(all)")
        case "export": .advice("To copy files out of a replica: \(Remedy("cp", "\(one):PATH")) .")
        case "commit": .advice("Make the changes in the Dockerfile, and run: \(Remedy("up", "-d", "--build", one))")
        case "bridge", "publish": .advice("It needs no cluster, so run: docker compose \(name)\(all)")
        default: nil
        }
    }

    /// A row for the option with this value wins over a row for the option alone.
    ///
    /// - Parameter command: The name that `sctl --help` lists first, or "" for an option before the command.
    static func option(
        _ name: String,
        value: String?,
        of command: String
    ) -> (equivalent: Equivalent, includesValue: Bool)? {
        func find(_ key: String) -> Equivalent? {
            rows.first { $0.commands.contains(command) && $0.options.contains(key) }?.equivalent
        }
        if let value, let equivalent = find("\(name) \(value)") { return (equivalent, true) }
        return find(name).map { ($0, false) }
    }

    private struct Row {
        let commands: [String]
        let options: [String]
        let equivalent: Equivalent

        init(_ commands: [String], _ options: String..., is equivalent: Equivalent) {
            self.commands = commands
            self.options = options
            self.equivalent = equivalent
        }
    }

    private static func runToCompletion(_ service: String) -> String {
        "To run a service until it exits, and get its exit code: \(Remedy("run", service))"
    }

    private static func setting(_ key: String) -> Equivalent {
        .advice("Set \(key) for the service in the compose file, and run: \(Remedy("up", "-d", "SERVICE"))")
    }

    private static let listings = ["ps", "ls", "top", "images", "volumes", "version", "config"]
    private static let changes = ["deploy", "rm", "scale", "start", "stop", "restart"]
    private static let readers = listings + ["logs", "events", "ports"]
    private static let others = ["exec", "run", "cp"]

    private static let rows = general + misplaced + deploys + removals + containers + output

    private static let general = [
        Row([""], "--compatibility", "--all-resources", is: .ignore),
        Row([""], "--parallel", is: .ignoreWithValue),
        Row([""], "--ansi", is: .advice("For plain output, set NO_COLOR=1 and use --progress plain")),
        Row(changes, "--progress tty", is: .ignore),
        Row(changes, "--progress quiet", is: .use(["--progress", "none"])),
        Row(changes, "--progress json", is: .advice("To get the result as JSON, use -o json")),
        Row(readers + others, "--progress", is: .ignoreWithValue),
        Row(readers, "--dry-run", is: .ignore),
        Row(
            others + ["start", "stop", "restart"],
            "--dry-run",
            is: .advice("To list the replicas that it would affect: \(Remedy("ps", "SERVICE"))")
        ),
    ]

    private static let misplaced: [Row] = ["--file", "--env-file", "--profile"].map { option in
        Row(
            others + ["ps", "logs", "start", "stop", "restart", "rm", "scale"],
            option,
            is: .advice("Put it before the command: \(Remedy(option, "VALUE", "COMMAND"))")
        )
    }

    private static let deploys = [
        Row(["deploy"], "--wait", is: .use(["--detach"])),
        Row(
            ["deploy"],
            "--wait-timeout",
            is: .advice("To stop waiting while the deploy continues: timeout SECONDS \(Remedy("up", "-d"))")
        ),
        Row(["start"], "--wait", is: .ignore),
        Row(
            ["start"],
            "--wait-timeout",
            is: .advice("To stop waiting while the services start: timeout SECONDS \(Remedy("start"))")
        ),
        Row(["deploy", "run"], "--pull missing", "--pull policy", "--quiet-pull", "--quiet-build", is: .ignore),
        Row(["deploy"], "--pull build", is: .use(["--build"])),
        Row(["deploy"], "--pull never", is: setting("pull_policy: never")),
        Row(["deploy"], "--menu false", "--menu", is: .ignore),
        Row(
            ["deploy"],
            "--no-recreate",
            is: .advice(
                "To start stopped services: \(Remedy("start"))\nTo add a service: \(Remedy("up", "-d", "--no-deps", "SERVICE"))"
            )
        ),
        Row(
            ["deploy"],
            "--always-recreate-deps",
            is: .advice("Name the dependencies too: \(Remedy("up", "-d", "--force-recreate", "SERVICE", "DEPENDENCY"))")
        ),
        Row(
            ["deploy"],
            "--no-start",
            is: .advice("To check the deploy without starting anything: \(Remedy("up", "--dry-run"))")
        ),
        Row(
            ["deploy"],
            "--abort-on-container-exit",
            "--abort-on-container-failure",
            "--exit-code-from",
            is: .advice(runToCompletion("SERVICE"))
        ),
        Row(
            ["deploy"],
            "--attach",
            "--no-attach",
            "--attach-dependencies",
            is: .advice("To choose the logs: \(Remedy("up", "-d")) && \(Remedy("logs", "-f", "SERVICE..."))")
        ),
        Row(["deploy"], "-w", "--watch", is: .advice("After each change, run: \(Remedy("up", "-d"))")),
        Row(["deploy"], "--no-cache", is: setting("build.no_cache: true")),
        Row(["deploy"], "--build-arg", is: setting("build.args")),
    ]

    private static let removals = [
        Row(["stop"], "-v", "--volumes", is: deletingVolumes),
        Row(["stop", "run"], "--remove-orphans", is: .ignore),
        Row(["stop"], "--rmi", is: .advice("To remove the cluster's unused images: \(Remedy("images", "prune"))")),
        Row(["rm"], "-s", "--stop", is: .ignore),
        Row(
            ["rm"],
            "-f",
            "--force",
            is: .advice(
                "To discard stopped containers: \(Remedy("down", "SERVICE"))\nTo remove a service, even if it runs: \(Remedy("rm", "--yes", "SERVICE"))"
            )
        ),
        Row(["deploy", "stop", "restart"], "-t", "--timeout", is: setting("stop_grace_period")),
    ]

    private static let deletingVolumes = Equivalent.advice(
        "To remove the app with all of its data: \(Remedy("rm", "--volumes"))"
    )

    private static let containers = [
        Row(
            ["exec"],
            "-d",
            "--detach",
            is: .advice(
                "The command stops when sctl exits. Leave sctl running: \(Remedy("exec", "SERVICE", "COMMAND")) < /dev/null &\nOr add the command to x-jobs, deploy, and run: \(Remedy("jobs", "run", "JOB"))"
            )
        ),
        Row(
            ["run"],
            "-d",
            "--detach",
            is: .advice("Add the command to x-jobs, deploy, and run: \(Remedy("jobs", "run", "JOB"))")
        ),
        Row(["exec"], "--privileged", is: setting("privileged: true")),
        Row(
            ["run"],
            "--pull",
            is: .advice(
                "It runs the deployed image. To deploy the newest one: \(Remedy("up", "-d", "--pull", "always", "SERVICE"))"
            )
        ),
        Row(["run"], "--cap-add", "--cap-drop", is: setting("cap_add or cap_drop")),
        Row(["run"], "-l", "--label", is: setting("labels")),
        Row(
            ["run"],
            "-v",
            "--volume",
            is: .advice(
                "The container runs on a node. To give it a local file: \(Remedy("run", "SERVICE", "COMMAND")) < FILE"
            )
        ),
        Row(["run"], "--env-from-file", is: .advice("Pass each variable with -e NAME=VALUE")),
        Row(
            ["run"],
            "--name",
            "--use-aliases",
            is: .advice(
                "For a container that others reach by name, add a service, and run: \(Remedy("up", "-d", "SERVICE"))"
            )
        ),
        Row(
            ["run"],
            "-P",
            "--service-ports",
            is: .advice("To forward a port from this machine: \(Remedy("run", "-p", "8080:80", "SERVICE"))")
        ),
        Row(["cp"], "--all", is: .advice("Copy to each replica in turn: \(Remedy("cp", "FILE", "SERVICE.0:PATH"))")),
        Row(
            ["cp"],
            "-a",
            "--archive",
            is: .advice(
                "To keep the owners: tar -c PATH | \(Remedy("exec", "-u", "0", "SERVICE", "tar", "-xC", "DIRECTORY"))"
            )
        ),
        Row(
            ["cp"],
            "-L",
            "--follow-link",
            is: .advice("Name the link's target, or run: \(Remedy("exec", "SERVICE", "cat", "PATH")) > FILE")
        ),
    ]

    private static let output = [
        Row(listings, "--format json", is: .use(["--output", "json"])),
        Row(listings, "--format yaml", is: .use(["--output", "yaml"])),
        Row(listings, "--format table", "--format pretty", is: .ignore),
        Row(listings, "--format", is: .advice("Use --format json, and select the fields with jq")),
        Row(["version"], "-f json", is: .use(["--output", "json"])),
        Row(["version"], "-f", "--short", is: .advice("To print one line: \(Remedy("--version"))")),
        Row(["events"], "--json", is: .use(["--output", "json"])),
        Row(["ps", "ls", "top"], "-a", "--all", "--no-trunc", "--orphans", is: .ignore),
        Row(["ls", "images", "volumes"], "-q", "--quiet", is: .use(["--quiet", "--output", "name"])),
        Row(["ps"], "--filter", is: .advice("To filter by state: \(Remedy("ps", "--status", "running"))")),
        Row(["ls"], "--filter", is: .advice("To filter by name: \(Remedy("ls")) | grep NAME")),
        Row(["ports"], "--index", is: .ignoreWithValue),
        Row(
            ["ports"],
            "--protocol",
            is: .advice("To list the ports with their protocols: \(Remedy("ports", "SERVICE"))")
        ),
        Row(["config"], "-q", "--quiet", is: .use(["--quiet", "--check"])),
        Row(["config"], "-o", "--output", is: .advice("To save the app file: \(Remedy("config")) > FILE")),
        Row(
            ["config"],
            "--hash",
            "--lock-image-digests",
            "--models",
            "--networks",
            "--no-consistency",
            "--no-env-resolution",
            "--no-interpolate",
            "--no-normalize",
            "--no-path-resolution",
            "--profiles",
            "--resolve-image-digests",
            "--variables",
            is: .advice("It needs no cluster, so use it with: docker compose config")
        ),
    ]
}
