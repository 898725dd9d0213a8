import StellarTestKit
import Testing

/// Moves a project from a real Docker to a node on the same host.
@Suite(
    .tags(.needsNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)"),
    .timeLimit(.minutes(15))
)
struct DockerMoveTests {
    /// The service changes its data while it stops, so only the second pass can copy that.
    private static let script = """
        last() { cd /www; cp -p named/a /t; printf new >named/a; touch -r /t named/a; rm -f dir/gone; printf saved >state; exit; }
        trap last TERM; httpd -f -h /www & wait
        """

    @Test func movesEveryKindOfDataOrStartsDockerAgain() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            var builder = try await ImageBuilder.busybox()
            builder.volumes = ["/www/image"]
            let image = try await cluster.push("site", builder)
            let node = cluster.nodes[0]
            try await node.start()
            try await node.inProject(
                "mkdir dir; printf one >dir/conf; : >state; echo '\(Self.script)' >run; git init -q; git add dir"
            )
            _ = try node.file(
                "site/compose.yaml",
                """
                services:
                  web:
                    image: \(image)
                    command: sh ${SCRIPT:-/run.sh}
                    restart: always
                    stop_grace_period: 2m
                    ports: ["8080:80"]
                    volumes: [my_data:/www/named, /www/anonymous, ./dir:/www/dir, ./state:/www/state, ./run:/run.sh:ro]
                volumes: {my_data: }
                """
            )
            try await node.withDocker {
                let write =
                    "cd /www; printf old | tee named/a anonymous/a image/a dir/a dir/gone state; chown 33:34 */a"
                try await node.inProject("docker-compose up -d; ! sctl deploy --from-docker")
                let failure = try await node.inProject("! SCRIPT=/missing sctl deploy --from-docker --yes 2>&1")
                #expect(failure.contains("Docker runs site again"), "\(failure)")
                try await eventually("Docker serves") {
                    try await node.request("http://site:8080/dir/conf") == "one"
                }

                try await node.inProject("docker exec site-web-1 sh -c '\(write)'; sctl deploy --from-docker --yes")
                let all = "get named/a anonymous/a image/a dir/a state dir/conf; ! get dir/gone"
                try await expectEqual(node.inProject("docker ps -q; \(all)"), "newoldoldoldsavedone")
                try await expectEqual(
                    node.inProject("sctl exec site.web -- sh -c 'stat -c %u:%g /www/*/a' | uniq"),
                    "33:34\n"
                )

                try await node.inProject(
                    "sctl exec site.web -- sh -c 'printf now >/www/dir/a'; printf two >dir/conf; sctl deploy"
                )
                try await expectEqual(node.inProject(all), "newoldoldnowsavedtwo")
                try await expectEqual(node.inProject("cat dir/a; ! sctl deploy --from-docker --yes"), "old")
            }
        }
    }
}
