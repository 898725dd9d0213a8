// Checks the project rules that need more than a regular expression: dependencies between targets and between the
// daemon's directories, and function length. Reads paths from standard input, prints each violated rule with its
// locations, and exits with status 1 if there are any.

import FoundationEssentials
import Glibc

var isClean = true

@MainActor func report(_ rule: String, _ breaches: [String]) {
    guard !breaches.isEmpty else { return }
    isClean = false
    print("tidy: \(rule)")
    for breach in breaches { print(breach) }
}

var paths: [String] = []
while let line = readLine() { paths.append(line) }

let sources = paths.filter { $0.hasPrefix("Sources/") && $0.hasSuffix(".swift") && !$0.contains("/Generated/") }
    .compactMap(SourceFile.init(path:))
let page = "Docs/Internals/Architecture.md"
let document = SourceFile(path: page)?.lines ?? []

if let targets = Arrows(table: "| target |", in: document) {
    report("an import that \(page) does not allow", targets.breachesOfTargets(sources))
    report("a dependency cycle between targets in \(page)", targets.circle)
} else {
    report("\(page) has no table of targets", ["| target | … |"])
}
if CommandLine.arguments.contains("--arrows") {
    let daemon = sources.filter { $0.target == "StellarDaemon" }
    for line in Arrows.actual(daemon) { print(line) }
}
if let folders = Arrows(table: "| directory |", in: document) {
    let daemon = sources.filter { $0.target == "StellarDaemon" }
    report("a dependency between directories that \(page) does not allow", folders.breachesOfFolders(daemon))
    report("a dependency cycle between directories in \(page)", folders.circle)
} else {
    report("\(page) has no table of directories", ["| directory | … |"])
}

report("a function that is too long", sources.flatMap(Functions.breaches))

exit(isClean ? 0 : 1)
