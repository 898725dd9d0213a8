// Loads a compose project, and prints its services and diagnostics.
// With --lint, it checks an app file or a compose file for privileges, and compares it with an earlier version.
// Usage: LoadCompose [DIRECTORY [PROFILE...]]
//        LoadCompose --lint FILE [EARLIER-FILE]

import Glibc
import StellarCompose
import StellarCore

// snippet: lint
func lint(_ file: String, against earlierFile: String?) throws(ComposeError) -> Bool {
    let app = try ComposeProject(file: file).app
    var isClean = true
    for service in app.services {
        for setting in service.privilegedSettings() {
            print("\(service.name).\(setting.field) needs the admin role: \(setting)")
            isClean = false
        }
        if let job = service.job, job.timeZone == nil, let run = job.schedule?.next(after: Int64(time(nil)), in: .utc) {
            print("\(service.name) runs next at Unix time \(run)")
        }
    }
    guard let earlierFile else { return isClean }
    let difference = app.difference(from: try ComposeProject(file: earlierFile).app)
    for name in difference.addedServices { print("adds \(name)") }
    for name in difference.removedServices { print("removes \(name)") }
    for (name, changes) in difference.changedServices.sorted(by: { $0.key < $1.key }) {
        for change in changes {
            print("\(name).\(change.field): \(change.old ?? "default") -> \(change.new ?? "default")")
        }
    }
    return isClean
}
// snippet: end

let arguments = Array(CommandLine.arguments.dropFirst())
if arguments.count > 1, arguments[0] == "--lint" {
    do {
        exit(try lint(arguments[1], against: arguments.dropFirst(2).first) ? 0 : 1)
    } catch {
        print(error)
        exit(2)
    }
}
let directory = arguments.first ?? "."
let profiles = Array(arguments.dropFirst())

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
