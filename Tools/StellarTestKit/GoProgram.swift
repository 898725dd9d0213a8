/// A test helper written in Go and built against Debian's Go libraries.
package enum GoProgram {
    /// Builds a static binary next to the other build products, and returns its path.
    package static func build(_ name: String, from folder: String) async throws -> String {
        let program = BuiltProduct.path(name)
        // Another test process may be building or running it.
        try await ChildProcess.check(
            "sh",
            ["-c", #"go build -o "$0.$$" "$1"/*.go && mv "$0.$$" "$0""#, program, folder],
            environment: [
                "CGO_ENABLED": "0", "GO111MODULE": "off", "GOCACHE": BuiltProduct.path("go-cache"),
                "GOFLAGS": "", "GOPATH": "/usr/share/gocode",
            ]
        )
        return program
    }
}
