/// A test helper written in Go and built against Debian's Go libraries.
package enum GoProgram {
    /// Builds a static binary next to the other build products, and returns its path.
    package static func build(_ name: String, from folder: String) async throws -> String {
        let program = BuiltProduct.path(name)
        // Another test process may be building or running it. The stamp keeps an up-to-date binary from being linked again.
        let script = #"""
            exec 9> "$0.lock" && flock 9 || exit
            stamp=$({ go version; cat "$1"/*.go; stat -c %Y /var/lib/dpkg/status; } | sha256sum)
            [ -x "$0" ] && [ "$(cat "$0.stamp")" = "$stamp" ] && exit
            go build -ldflags=-w -o "$0.$$" "$1"/*.go && mv "$0.$$" "$0" && echo "$stamp" > "$0.stamp"
            """#
        try await ChildProcess.check(
            "sh",
            ["-c", script, program, folder],
            environment: [
                "CGO_ENABLED": "0", "GO111MODULE": "off", "GOCACHE": BuiltProduct.path("go-cache"),
                "GOFLAGS": "", "GOPATH": "/usr/share/gocode",
            ]
        )
        return program
    }
}
