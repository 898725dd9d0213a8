import ArgumentParser

/// The `--show-values` flag, shared by the commands that print an app's settings.
struct ValuesOption: ParsableArguments {
    @Flag(name: .long, help: "Where settings are listed, show the values of variables, commands and labels too.")
    var showValues: Bool = false
}
