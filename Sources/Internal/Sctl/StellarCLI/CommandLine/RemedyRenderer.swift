import StellarCore

/// Turns the remedies in a message into commands that address the same cluster and project as the running command.
///
/// Without those options, advice would act on the default cluster or project, which may be production.
struct RemedyRenderer {
    /// The options that select the cluster. The environment needs none, because the next command inherits it.
    var cluster: [String] = []
    /// The options that select the project.
    var project: [String] = []
    /// Whether the remedies name services without their app. If not, only a deploy needs the project.
    var hasShortNames = false
    /// Whether the text is data, in which nothing is a remedy.
    var isVerbatim: Bool = false
    /// Whether the cluster has refused the login. Only somebody else, with a context of their own, can then grant another.
    var isLoginRefused: Bool = false

    /// The commands that choose a cluster themselves.
    private static let clusterChoices = [["--context"], ["context"], ["login"], ["cluster", "init"]]

    func render(_ message: String) -> String {
        isVerbatim ? message : Remedy.replacing(in: message) { $0.commandLine(options: options(for: $0.arguments)) }
    }

    private func options(for arguments: [String]) -> [String] {
        guard let command = arguments.first, !arguments.contains("--help"), command != "--version" else { return [] }
        let choosesCluster =
            Self.clusterChoices.contains { arguments.starts(with: $0) }
            || isLoginRefused && arguments.starts(with: ["access", "grant"])
        let readsProject = hasShortNames || LeadingOptions.deployCommands.contains(command)
        return (choosesCluster ? [] : cluster) + (readsProject ? project : [])
    }
}
