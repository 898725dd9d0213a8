// Reads an app file, places the app on three nodes, scales it up, and prints the resulting plan.
//
//     swift run Embedding ../example.conf
//
// StellarCore performs no I/O, so this example reads the file itself. The documentation quotes the marked snippets.

import Glibc
import StellarCore

/// Prints to standard error and exits.
func fail(_ message: String) -> Never {
    let line = Array((message + "\n").utf8)
    write(STDERR_FILENO, line, line.count)
    exit(1)
}

/// Reads a file, stopping one byte past the size limit so that the parser can report an oversized file.
func contents(of path: String) -> [UInt8] {
    guard let file = fopen(path, "r") else { fail("cannot open \(path): \(String(cString: strerror(errno)))") }
    defer { fclose(file) }
    return [UInt8](unsafeUninitializedCapacity: AppFile.maximumSize + 1) { buffer, count in
        count = fread(buffer.baseAddress, 1, buffer.count, file)
    }
}

let usage = "usage: Embedding FILE"
if CommandLine.arguments.contains("--help") {
    print(usage)
    exit(0)
}
guard CommandLine.arguments.count == 2 else { fail(usage) }
let path = CommandLine.arguments[1]

// snippet: nodes
let nodes = [
    Node(id: "ctr-00", labels: ["zone": "a"]),
    Node(id: "ctr-01", labels: ["zone": "a"]),
    Node(id: "ctr-02", labels: ["zone": "b"]),
]
// snippet: end

do {
    // snippet: place
    let app = try AppFile.parse(contents(of: path))
    let before = try Placement.assign(app, to: nodes)
    for (replica, node) in before {
        print("\(replica) runs on \(node)")
    }
    // snippet: end

    // snippet: plan
    var scaled = app
    scaled.services[0].replicas += 2
    try scaled.validate()
    let after = try Placement.assign(scaled, to: nodes, keeping: before)

    let plan = PlacementPlan(from: PlacedApp(app, on: before), to: PlacedApp(scaled, on: after))
    for step in plan.steps {
        print("\(step.node): \(step.action) \(step.replica)")
    }
    // snippet: end
} catch let errors as AppFileErrors {
    // snippet: errors
    for error in errors.errors {
        print("\(path):\(error.line ?? 1):\(error.column ?? 1): \(error)")
    }
    // snippet: end
    exit(1)
} catch {
    fail("\(error)")
}
