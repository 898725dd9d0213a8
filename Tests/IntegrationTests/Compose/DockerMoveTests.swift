import StellarTestKit
import Testing

/// Moves a project from a real Docker to a node on the same host.
@Suite(
    .tags(.needsNewest, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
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
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            var builder = try await ImageBuilder.busybox()
            builder.volumes = ["/www/image"]
            let image = try await cluster.push("site", builder)
            let node = cluster.nodes[1]
            try await cluster.form()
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
                    ports: ["8080:80", "${BRIDGE}:8081:80"]
                    volumes: [my_data:/www/named, /www/anonymous, ./dir:/www/dir, ./state:/www/state, ./run:/run.sh:ro]
                volumes: {my_data: }
                """
            )
            try await node.withDocker {
                let write =
                    "cd /www; printf old | tee named/a anonymous/a image/a dir/a dir/gone state; chown 33:34 */a"
                try await startBothProjects(on: node, image: image)
                let failure = try await node.inProject(
                    "! SCRIPT=/missing sctl deploy --from-docker --yes --allow differences 2>&1"
                )
                #expect(failure.contains("Docker runs site again"), "\(failure)")
                try await expectEqual(node.inProject("sctl ls -o name; sctl volumes list -o name"), "")
                try await leaveAnotherDeployAlone(on: node, image: image)
                try await eventually("Docker serves") {
                    try await node.request("http://site:8080/dir/conf") == "one"
                }

                try await node.inProject("docker exec site-web-1 sh -c '\(write)'; sctl deploy --from-docker --yes")
                let all = "get named/a anonymous/a image/a dir/a state dir/conf; ! get dir/gone"
                try await expectEqual(node.inProject("docker ps -qf name=site; \(all)"), "newoldoldoldsavedone")
                try await expectEqual(
                    node.inProject("sctl exec site.web -- sh -c 'stat -c %u:%g /www/*/a' | uniq"),
                    "33:34\n"
                )

                try await node.inProject(
                    "sctl exec site.web -- sh -c 'printf now >/www/dir/a'; printf two >dir/conf; sctl deploy"
                )
                try await expectEqual(node.inProject(all), "newoldoldnowsavedtwo")
                try await expectEqual(node.inProject("cat dir/a; ! sctl deploy --from-docker --yes"), "old")
                try await expectEqual(node.request("http://behind-proxy.test/dir/conf"), "two")

                _ = try await cluster.push("site", .busybox())
                try await moveShop(on: node, through: cluster.nodes[0])
            }
        }
    }

    /// Somebody deploys an app with the same name while Docker stops the project.
    private func leaveAnotherDeployAlone(on node: StellarCluster.Node, image: String) async throws {
        let theirs = shellApp("site", image, "exec sleep 1000", #", "volumes": ["theirs:/data"]"#)
        let failure = try await node.inProject(
            """
            mkdir ~/shim; cat >~/shim/docker <<END
            #!/bin/sh
            if [ \\$1 = stop ]; then rm \\$0; sctl apps create -f \(try node.file("theirs.json", theirs)) >&2; fi
            exec $(command -v docker) "\\$@"
            END
            chmod +x ~/shim/docker; ! PATH=~/shim:$PATH sctl deploy --from-docker --yes 2>&1
            """
        )
        #expect(failure.contains("were left as they are") && failure.contains("Docker runs site again"), "\(failure)")
        try await node.sctl("exec", "site", "--", "test", "-d", "/data")
        try await node.sctl("rm", "site", "--volumes", "--yes")
    }

    /// Starts the site, and a shop whose proxy has port 80 and forwards to the site.
    private func startBothProjects(on node: StellarCluster.Node, image: String) async throws {
        let refusal = try await node.inProject(
            """
            bridge=$(docker network inspect bridge -f '{{(index .IPAM.Config 0).Gateway}}')
            echo BRIDGE=$bridge >.env; docker-compose up -d; docker tag \(image) localhost:1/mine:1
            tagged=\(image); tagged=${tagged%/*}/site:local; docker tag \(image) $tagged
            mkdir -p ../shop/media ../shop/data/sub; cd ../shop
            echo KEY=production >.env; printf real | tee conf token media/a data/sub/a >/dev/null
            cat >compose.yaml <<END
            services:
              proxy: {image: "\(image)", init: true, command: nc -ll -p 80 -e nc $bridge 8081, ports: ["80:80"]}
              db: {image: "\(image)", init: true, user: "0:0", command: sleep 9999, volumes: [./data/sub:/sub]}
              tagged: {image: "$tagged", init: true, command: sleep 9999}
              web:
                image: localhost:1/mine:1
                init: true
                command: httpd -f -h /www
                env_file: .env
                secrets: [token]
                configs: [inline]
                volumes: [./data:/www/data, ./media:/www/media:ro, ./conf:/www/conf:ro]
                x-ports: [shop.test:80/http]
            secrets: {token: {file: token}}
            configs: {inline: {content: text}}
            END
            docker-compose up -d; cd ../site
            echo 'services: {web: {x-ports: [site.test:80/http]}}' >hosts.yaml
            sctl deploy --from-docker && exit 1
            ! sctl deploy -f compose.yaml -f hosts.yaml --from-docker --yes 2>&1
            """
        )
        #expect(refusal.contains("which the container shop-proxy-1 uses; nothing was changed"), "\(refusal)")
    }

    /// Moves the shop from a second checkout, without its proxy, after the tag of `db` has moved.
    private func moveShop(on node: StellarCluster.Node, through other: StellarCluster.Node) async throws {
        func inCheckout(_ script: String) async throws -> String {
            try await node.inProject(
                "mkdir -p ~/laptop/shop/data/sub; cd ~/laptop/shop; STELLAR_ADDR=\(other.socket); \(script)"
            )
        }
        let move = "sctl deploy --from-docker --yes 2>&1"
        let refusal = try await inCheckout(
            "grep -v proxy: ~/shop/compose.yaml >compose.yaml; echo KEY=hunter2 >.env; echo x >conf; echo x >token; ! \(move)"
        )
        for text in [
            "variables differ: KEY\n", "differ: /www/conf", "differ: /run/secrets/token", "nothing was changed",
        ] {
            #expect(refusal.contains(text), "\(refusal)")
        }
        #expect(!refusal.contains("production") && !refusal.contains("hunter2"))

        _ = try await inCheckout("cp ~/shop/.env ~/shop/conf ~/shop/token .; \(move); sctl exec shop.db -- touch /kept")
        let digest = try await inCheckout(
            "docker inspect -f '{{.Image}}' shop-db-1 | xargs docker inspect -f '{{index .RepoDigests 0}}'"
        )
        let state = try await inCheckout(
            "sctl deploy >&2; sctl exec shop.db -- ls /kept; sctl apps inspect shop --output json"
        )
        #expect(state.contains(digest.dropLast().suffix(64)), "\(state)")
        let volumes = try await inCheckout("sctl volumes list shop")
        #expect(volumes.contains(node.name) && !volumes.contains(other.name), "\(volumes)")
        for path in ["media/a", "data/sub/a", "conf"] {
            try await expectEqual(node.request("http://shop.test/\(path)"), "real")
        }
        try await expectValue(inCheckout("sctl deploy --pull tagged 2>&1")) { $0.contains("tagged keeps the image") }
        let question = try await inCheckout("cp -r . ../dev; cd ../dev; echo KEY=dev >.env; ! sctl deploy -p shop 2>&1")
        #expect(question.contains("your untracked .env would change KEY"), "\(question)")
    }
}
