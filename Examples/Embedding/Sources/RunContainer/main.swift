// Pulls an image, runs it on containerd, prints its output and exits with its status. Needs root.
// With --log, it starts the container in the background, prints its resource usage and follows its log file.
//
//     RunContainer /run/containerd/containerd.sock example alpine sh -c 'echo $GREETING'

import Glibc
import StellarCore
import StellarRuntime

var arguments = CommandLine.arguments
let log = arguments.count > 2 && arguments[1] == "--log" ? arguments[2] : nil
if log != nil { arguments.removeSubrange(1...2) }
guard arguments.count >= 4 else {
    print("usage: RunContainer [--log FILE] SOCKET NAMESPACE IMAGE [COMMAND...]")
    exit(2)
}
let socket = arguments[1]
let namespace = arguments[2]
let name = arguments[3]
let command = Array(arguments.dropFirst(4))
var exitCode: UInt32 = 125

func runInBackground(
    _ container: ContainerSpecification,
    on runtime: ContainerRuntime,
    log: String
) async throws -> ExitStatus {
    // snippet: background
    try await runtime.create(container)
    try await runtime.start(container.id, log: log)
    if let usage = try await runtime.usage(of: container.id) {
        print("using \(usage.memory) bytes in \(usage.processes) processes, after \(usage.cpuTime) of CPU time")
    }
    try await runtime.logs(of: container.id, follow: true) { bytes in
        print(String(decoding: bytes, as: UTF8.self), terminator: "")
    }
    let status = try await runtime.stop(container.id)
    try await runtime.delete(container.id)
    // snippet: end
    guard let status else { throw StellarError(.aborted, "another program removed the container") }
    return status
}

// snippet: run-container
let runtime = ContainerRuntime(address: socket, namespace: namespace)
do {
    let image = try await runtime.pull(name) { progress in
        guard progress.kind == .layer else { return }
        print(progress.digest.prefix(19), progress.state, "\(progress.offset)/\(progress.total) bytes")
    }
    print("pulled \(image.name)")

    var container = ContainerSpecification(id: "example-\(getpid())", image: image.name, command: command)
    container.process.env = ["GREETING=hello"]
    container.mounts = [Mount(source: "/etc/os-release", destination: "/host-release", options: ["ro"])]
    container.resources = Resources(cpuMillis: 500, memory: 256 << 20)

    let status =
        if let log {
            try await runInBackground(container, on: runtime, log: log)
        } else {
            try await runtime.run(container) { print($0.text, terminator: "") }
        }
    print("exited with status \(status.code)")
    exitCode = status.code
} catch let error as StellarError {
    print("\(error.code): \(error.message)")
}
await runtime.close()
// snippet: end
exit(Int32(clamping: exitCode))
