import StellarCompose
import Testing

struct DockerfileTests {
    private let text = """
        ARG TAG=1
        from --platform=linux/amd64 \\
          # A comment
          "base:${TAG}" as first
        COPY --from=assets / /
        ARG NAME
        RUN --mount=type=bind,from=$NAME true
        """

    @Test(arguments: [
        "RUN --mount=type=cache,id=../x,target=/m a", "RUN --mount=type=bind,target=$X a",
        "RUN --mo\"\"unt=type=bind,source=l,target=/m a",
        "RUN --$X=source=l a", "run --mou\\\n# a\nnt=type=bind,target=/m,rw a",
        "RUN --mount=type=bind,from=a,source=l,target=/m a",
        "RUN --mount=type=cache,target=/a a\nRUN --mount=type=cache,target=/a/l a",
        "RUN --mount=type=cache,id=.,target=/a a",
        "RUN --mount=type=bind,source=a,src=l,target=/m a", "ONBUILD RUN a", "FROM $X", "FROM directory",
        "FROM a AS b\nFROM $B", "FROM $C", "RUN \u{fffd}--mount=type=cache,id=.. a",
        "RUN --mount=type=cache,target=/a,sharing=locked a", "# escape=`",
        "RUN a \\\u{a0}\nRUN b", "RUN <<A\nA",
    ])
    func unclearAccessIsDoubted(line: String) {
        let file = Dockerfile("ARG B=b\nARG C=c\nFROM a\n\(line)", arguments: [])
        let access = try? DockerfileAccess(of: file, contexts: ["directory": "/d", "c": "docker-image://d"])
        #expect(access == nil)
    }

    @Test func plainAccessIsListed() throws {
        let text = """
            ARG V=1
            ARG OS="slim"
            FROM --platform=$BUILDPLATFORM python:${V}-$OS AS build
            RUN --mount=type=cache,target=/root/.cache --mount=type=secret,id=a --mount=type=bind,src=lock,dst=lock pip --x "$é"
            FROM scratch
            COPY --from=build / /
            COPY --from=tools / /
            """
        let access = try DockerfileAccess(of: Dockerfile(text, arguments: ["V=3"]))
        #expect(access.images == ["python:3-slim", "tools"])
        #expect(access.cachePaths == ["/root/.cache"] && access.contextPaths == ["lock"])
    }

    @Test func findsTheImagesThatItUses() {
        #expect(Dockerfile(text, arguments: ["NAME=tools"]).sources == ["base:1", "assets", "tools"])
    }

    @Test func changedArgumentInvalidatesOnlyLaterInstructions() {
        let files = ["NAME=a", "NAME=b"].map {
            Dockerfile(text, arguments: [$0]).withArgumentLabels?.split(separator: "\n") ?? []
        }
        #expect(zip(files[0], files[1]).map(==) == [true, true, true, true, false, true])
        #expect(Dockerfile(text + "\nRUN <<END\nARG\nEND", arguments: []).withArgumentLabels == nil)
    }
}
