import ArgumentParser
import StellarClient
import StellarCore

/// The options that answer the questions of a deploy in advance, besides `--allow`.
struct DeployAnswers: ParsableArguments {
    @Flag(name: [.long, .customShort("y")], help: "Accept the risks that are not a lasting exposure.")
    var yes = false

    @Option(
        help: ArgumentHelp(
            "What to do if a mounted file has changed both here and in the cluster: keep the cluster's version, "
                + "overwrite it, or skip all local changes to that mount. (default: ask)",
            valueName: "keep|overwrite|skip",
            visibility: .hidden
        ),
        completion: .list(ConflictResolution.allCases.map(\.rawValue)),
        transform: {
            guard let choice = ConflictResolution(rawValue: $0) else {
                throw ValidationError("use keep, overwrite or skip")
            }
            return choice
        }
    )
    var onConflict: ConflictResolution?

    @Option(
        help: ArgumentHelp(
            "Whether to send the files of a writable mount that Git does not track: never, once or always, as in "
                + "./data=never. The cluster remembers the choice. A path inside a mount can be sent once. Can be repeated. (default: ask)",
            valueName: "path=choice",
            visibility: .hidden
        ),
        transform: { text in
            guard let sign = text.lastIndex(of: "="),
                let choice = UntrackedFiles(rawValue: String(text[sign...].dropFirst()))
            else {
                throw ValidationError("name the mount and never, once or always, as in ./data=never")
            }
            return (String(text[..<sign]), choice)
        }
    )
    var untracked: [(String, UntrackedFiles)] = []

    @Flag(
        inversion: .prefixedNo,
        help: .hidden(
            "Back up the app first, for 'sctl rollback --with-data'. (default: if backups are on and a service with "
                + "a volume gets a new image; see the backup guide)"
        )
    )
    var backup: Bool?
}
