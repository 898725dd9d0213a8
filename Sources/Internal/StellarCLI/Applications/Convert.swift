import ArgumentParser
import StellarClient
import StellarCompose
import StellarCore

struct Convert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "convert",
        abstract: "Check a compose file, and print it as a Stellar app file.",
        usage: "sctl [global options] convert [--file <path> ...] [options] [<service> ...]",
        discussion: """
            This command works without a cluster. 'sctl deploy' does the same conversion, so save the output only if \
            you want to stop using the compose file. Variables are substituted, so the output may contain passwords.

            EXAMPLES:
              sctl convert              # Check compose.yaml in this directory
              sctl convert > shop.yaml  # Save it as an app file
              sctl convert -o json      # Print JSON instead of YAML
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
        for project in try input.projects(enabling: names, console: console) {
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
