import ArgumentParser
import StellarCompose
import StellarCore

struct Convert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "convert",
        abstract: "Check a compose file, and print it as a Stellar app file.",
        usage: "sctl [global options] convert [--file <path> ...] [options]",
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

    func run() async throws {
        for project in try input.projects(console: console) {
            let app = try JSONReader.read(Array(project.document.validated().text.utf8), maximumSize: .max)
            for warning in project.unreadableSecrets { console.note("warning: \(warning)".singleLine) }
            console.writeOut(globals.output == .json ? app.text(indented: true) : YAML.text(app))
        }
    }
}
