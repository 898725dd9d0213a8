import ArgumentParser
import StellarClient
import StellarCompose
import StellarCore

struct Convert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "config",
        abstract: "Check a compose file, and print it as a Stellar app file.",
        usage: "sctl [global options] config [--file <path> ...] [options] [<service> ...]",
        discussion: """
            This command works without a cluster, so it does not know which files the app was deployed from. Save the \
            output only if you want to stop using the compose file. Variables are substituted, so the output may contain passwords.

            EXAMPLES:
              sctl config              # Check compose.yaml in this directory
              sctl config > shop.yaml  # Save it as an app file
              sctl config -o json      # Print JSON instead of YAML
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var input: AppInput

    enum Summary: EnumerableFlag {
        case services, volumes, images, check

        static func help(for value: Self) -> ArgumentHelp? {
            value == .check
                ? "Only check the file. -q does the same." : ArgumentHelp("Print only the names of the \(value).")
        }

        func names(in app: App) -> [String] {
            switch self {
            case .services: app.services.map(\.name)
            case .volumes: Set(app.services.flatMap(\.volumes).map(\.name)).sorted()
            case .images: Set(app.services.map(\.image)).sorted()
            case .check: []
            }
        }
    }

    @Flag var summary: Summary?

    @Argument(help: ArgumentHelp("Print only these services and their dependencies.", valueName: "service"))
    var names: [String] = []

    func run() async throws {
        _ = try LeadingOptions.current.optionsOfOneApp()
        for project in try input.options(enabling: names, console: console).projects(console: console) {
            for advice in project.advice { console.note(advice.text.singleLine) }
            let spec = try project.document.validated().selecting(names, composeName: project.document.composeName)
            let warnings = project.unreadableSecrets + project.document.requirements
            for line in warnings.map({ "warning: \($0)" }) + project.document.overrideAdvice(for: warnings) {
                console.note(line.singleLine)
            }
            if let summary {
                for name in summary.names(in: spec.app) { console.print(name.singleLine) }
                continue
            }
            let app = try JSONReader.read(Array(spec.text.utf8), maximumSize: .max)
            console.writeOut(globals.output == .json ? app.text(indented: true) : YAML.text(app))
        }
    }
}
