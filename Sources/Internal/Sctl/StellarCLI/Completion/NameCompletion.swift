import ArgumentParser

/// Shell completions that get names from the cluster by running sctl. Bash expands the results, so they are filtered
/// down to plain names without shell metacharacters.
enum NameCompletion {
    private static let plain = "| grep -xE '[A-Za-z0-9._:/@=-]+'"

    private static func names(_ command: String) -> CompletionKind { .shellCommand("\(command) 2>/dev/null \(plain)") }

    /// Completes the names of apps, services and replicas.
    static let replicas = names(#"sctl ps -A -o name | sed -E 'p;s/\.[0-9]+$//;p;s/\.[^.]*$//' | sort -u"#)
    static let apps = names("sctl ls -o name")
    static let jobs = names("sctl jobs list -A -o name")
    static let secrets = names("sctl secrets list -A -o name")
    static let nodes = names("sctl node list -o name")
    static let images = names("sctl images list -o name")
    static let contexts = names("sctl context list | awk 'NR > 1 {print $1}'")
    static let volumes = names("sctl volumes list -A -o name")
}
