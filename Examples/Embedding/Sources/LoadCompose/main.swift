// Loads a compose project, and prints its services and diagnostics.
// Usage: LoadCompose [DIRECTORY [PROFILE...]]

import Glibc
import StellarCompose
import StellarCore

let directory = CommandLine.arguments.dropFirst().first ?? "."
let profiles = Array(CommandLine.arguments.dropFirst(2))

// snippet: load
do {
    let project = try ComposeProject(directory: directory, options: .init(profiles: profiles))
    for diagnostic in project.diagnostics {
        print("\(diagnostic.severity): \(diagnostic)")
    }
    for service in project.app.services {
        print("\(project.app.name).\(service.name): \(service.replicas) of \(service.image)")
        for port in service.ports { print("  publishes \(port)") }
    }
} catch {
    for diagnostic in error.diagnostics {
        print("line \(diagnostic.line ?? 0): \(diagnostic.message)")
    }
    exit(1)
}
// snippet: end
