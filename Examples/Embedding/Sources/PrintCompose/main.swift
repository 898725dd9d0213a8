// Prints a compose project as `docker compose config --format json` does. It needs only the trait `Compose`.
// Usage: PrintCompose [DIRECTORY]

import Glibc
import StellarCompose

// snippet: print
do {
    let project = try MergedProject(directory: CommandLine.arguments.dropFirst().first ?? ".")
    print(project.json)
} catch {
    print(error)
    exit(1)
}
// snippet: end
