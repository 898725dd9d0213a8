import ArgumentParser
import StellarAPI
import StellarCompose

/// The options that select a project before the command's name, as in `sctl -f prod.yaml logs -f`.
///
/// They are parsed separately, because `-f` and `-p` have other meanings after some commands.
struct LeadingOptions: Equatable {
    /// The options of the running command.
    @TaskLocal static var current = LeadingOptions()

    var name: String?
    var environment: String?
    /// The values of `--site`; empty for `--sites`, and nil without either.
    var sites: [String]?
    var files: [String] = []
    var envFiles: [String] = []
    var profiles: [String] = []
    var directory: String?
    /// See `ComposeProject.Options.namesByLink`, and ``keepingDeployedName(on:)``.
    var namesByLink: Bool = true
    /// The same options after the command. The command parses them itself.
    var trailing: [String] = []
    /// `--context` or `--addr` with its value, which the command also parses itself.
    var cluster: [String] = []

    var projectOptions: ComposeProject.Options {
        var options = ComposeProject.Options(
            files: files,
            name: name,
            profiles: profiles,
            envFiles: envFiles,
            environment: environment
        )
        options.projectDirectory = directory
        options.namesByLink = namesByLink
        options.site = sites?.count == 1 ? sites?.first : nil
        return options
    }

    /// The ``projectOptions`` of a command that cannot cover several sites.
    func optionsOfOneApp() throws -> ComposeProject.Options {
        guard sites?.count ?? 1 == 1 else { throw ValidationError("this command acts on one site; use --site NAME") }
        return projectOptions
    }

    /// Throws if the command at a path would ignore one of the options.
    func check(path: [String]) throws {
        if !Self.actsOnProject(path), let flag = environment != nil ? "--environment" : sites != nil ? "sites" : nil {
            throw ValidationError("this command is not about one project, so it takes no \(flag)")
        }
        if sites?.contains("") == true { throw ValidationError("the site's name is empty") }
    }

    /// The options that select the project, as arguments.
    var project: [String] {
        let options = [
            ("-p", name.map { [$0] } ?? []), ("--environment", environment.map { [$0] } ?? []), ("-f", files),
            ("--env-file", envFiles), ("--profile", profiles), ("--site", sites ?? []),
            ("--project-directory", directory.map { [$0] } ?? []),
        ]
        return options.flatMap { flag, values in values.flatMap { [flag, $0] } } + (sites == [] ? ["--sites"] : [])
            + trailing
    }

    /// After these commands, the options mean the same as before them.
    static let deployCommands = ["up", "deploy"]

    /// Whether the command at a path can be limited to the project's app. Any other would ignore `--environment`.
    static func actsOnProject(_ path: [String]) -> Bool {
        let others = [
            "access", "alerts", "cluster", "context", "dashboard", "images", "login", "metrics", "nameserver", "node",
            "proxy",
            "backups setup",
        ]
        return [["proxy", "logs"], ["node", "rebalance"]].contains(path)
            || !others.contains { path.starts(with: $0.split(separator: " ").map(String.init)) }
    }

    private enum Kind: Sendable { case name, environment, site, file, envFile, profile, directory }

    private static let kinds: [String: Kind] = [
        "-p": .name, "--project-name": .name, "-f": .file, "--file": .file,
        "--env-file": .envFile, "--profile": .profile, "--environment": .environment, "--site": .site,
        "--project-directory": .directory,
    ]

    /// The spellings of the options, each of which takes a value.
    static var flags: [String] { Array(kinds.keys) }

    /// Removes the options from a command line, and returns them.
    static func extract(from arguments: inout [String]) -> LeadingOptions {
        var options = LeadingOptions()
        var index = 0
        var command: String?
        while index < arguments.count, arguments[index] != "--" {
            let word = arguments[index]
            guard word.hasPrefix("-") else {
                // The words after the service belong to the container's command.
                if command == "exec" || command == "run" { break }
                if command == nil, word != "compose" { command = word }
                index += 1
                continue
            }
            guard word != "--sites" else {
                options.sites = options.sites ?? []
                arguments.remove(at: index)
                continue
            }
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            let next = arguments.dropFirst(index + 1).prefix(1).first { $0 == "-" || !$0.hasPrefix("-") }
            // The parser reports a missing value.
            guard let value = parts.count == 2 ? parts[1] : next else {
                index += 1
                continue
            }
            let flag = parts[0]
            // No command has another meaning for --environment, --site or --project-directory.
            if let kind = kinds[flag],
                command == nil || kind == .site || kind == .directory
                    || kind == .environment && !deployCommands.contains(command ?? "")
            {
                options.add(value, as: kind)
                arguments.removeSubrange(index..<index + (parts.count == 2 ? 1 : 2))
                continue
            }
            // Removing these could turn a service into the optional value of an option, as in `--pull -f FILE web`.
            if selectsProject(flag, after: command ?? "") { options.trailing += [flag, value] }
            // After some Compose commands, `-a` means `--all`.
            if flag == "--context" || flag == "--addr" || flag == "-a" && command == nil {
                options.cluster = [flag, value]
            }
            index += CommandTopics.takesNext(word) || ComposeCommandLine.valued.contains(word) ? 2 : 1
        }
        return options
    }

    /// After other commands than a deploy, `-f` means `--follow` or `--force`. After `run`, `-p` is a port.
    private static func selectsProject(_ flag: String, after command: String) -> Bool {
        guard let kind = kinds[flag] else { return false }
        return deployCommands.contains(command) || kind == .name && command != "run"
    }

    private mutating func add(_ value: String, as kind: Kind) {
        switch kind {
        case .name: name = value
        case .environment: environment = value
        // An unset shell variable must not select all sites.
        case .site:
            let names: [String] = value.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
            sites = ((sites ?? []) + names).firstDistinct(.max)
        case .file: files.append(value)
        case .envFile: envFiles.append(value)
        case .profile: profiles.append(value)
        case .directory: directory = value
        }
    }
}
