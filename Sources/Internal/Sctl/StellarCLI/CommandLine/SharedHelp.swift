import ArgumentParser

/// The help of arguments that several commands have.
extension ArgumentHelp {
    private static let selectionText = "The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA."

    static var selection: Self { Self(selectionText, valueName: "name") }

    static var selectionOrProject: Self {
        Self("\(selectionText) (default: this directory's project, or all)", valueName: "name")
    }

    /// Compose's `--no-deps`. Stellar never starts or restarts other services along with the named ones.
    static var noDeps: Self { .hidden("Accepted for compatibility with Compose.") }

    /// Help that only `sctl help all` shows.
    static func hidden(_ text: String) -> Self { Self(text, visibility: .hidden) }
}

extension Option where Value == String? {
    /// Creates an option whose value is the name of a node.
    init(node help: String) {
        self.init(help: ArgumentHelp(help, valueName: "node"), completion: NameCompletion.nodes)
    }
}
