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
