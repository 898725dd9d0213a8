import FoundationEssentials
import StellarTestKit
import Testing

@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .buildah), .timeLimit(.minutes(15)))
struct ImageBuildTests {
    private static let project = #"""
        mkdir -p shop/web; cd shop; cp /bin/busybox web/; head -c 3000000 /dev/urandom > web/assets
        cat > web/Dockerfile << 'END'
        FROM scratch AS site
        COPY busybox /bin/
        RUN ["/bin/busybox", "--install", "-s", "/bin"]
        COPY assets /srv/
        ARG GREETING
        ENV GREETING=$GREETING
        HEALTHCHECK --interval=1s CMD wget -q --spider http://127.0.0.1/assets
        CMD ["httpd", "-f", "-h", "/srv"]
        COPY echo /srv/cgi-bin/
        FROM scratch AS unused
        END
        printf '#!/bin/sh\necho; echo "$GREETING one $(head -c $CONTENT_LENGTH)"\n' > web/echo; chmod +x web/echo
        cat > compose.yaml << 'END'
        services:
          main:
            build: {context: web, target: site, args: {GREETING: hello}}
            ports: ["8080:80"]
            stop_grace_period: 0s
            deploy: {replicas: 3}
            x-stellar: {lost_after: 1s, update: {min_healthy_time: 0s}}
        END
        printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' ~ ~ > ~/storage.conf
        """#

    /// The build reads `.env`, as Vite does, and the page shows what it has found.
    @Test(.tags(.full)) func eachEnvironmentServesItsOwnBuild() async throws {
        try await StellarCluster.withBusybox { _, node, _ in
            try await node.inProject(
                #"""
                exec 2>&1; set -x; export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=~/storage.conf
                printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' ~ ~ > ~/storage.conf
                cp /bin/busybox .; printf 'FROM scratch\nCOPY . /\nARG TAG\nCMD ["/busybox", "httpd", "-f"]\n' >Dockerfile
                echo 'services: {web: {build: {args: [TAG]}, ports: ["$PORT:80"], stop_signal: KILL,
                  x-stellar: {update: {min_healthy_time: 0s}}}}' >compose.yaml
                echo PORT=8000 >.env; echo PORT=8081 >.env.staging; echo PORT=8080 >.env.production
                promote='sctl deploy --yes --environment production --promote staging'
                TAG=shell sctl deploy --yes --environment staging 2>&1 | grep -F -e '--allow env-in-build'
                test $(curl -s -o /dev/null -w '%{http_code}' localhost:8081/.env) = 404
                $promote 2>&1 | grep -F 'other settings: args.TAG.'
                TAG=shell $promote; curl -fsS localhost:8080/Dockerfile
                sctl deploy --environment staging --allow env-in-build; test $(curl -fsS localhost:8081/.env) = PORT=8081
                $promote 2>&1 | grep -F 'other settings: .env.'
                echo A=1 >>.env.staging; sctl deploy --environment staging; curl -fsS localhost:8081/.env | grep A=1
                test $(curl -s -o /dev/null -w '%{http_code}' localhost:8081/.env.production) = 404; test $(cat .env) = PORT=8000
                """#
            )
        }
    }

    /// The laptop is not a node, and no registry has the image.
    @Test func projectIsBuiltAndServedWithoutRegistry() async throws {
        try await StellarCluster.with(4, containerd: .each) { cluster in
            let nodes = Array(cluster.nodes.prefix(3))
            let laptop = cluster.nodes[3]
            for node in nodes {
                node.flags = node === nodes[0] ? [] : ["--peer", nodes[0].address]
                try await node.start()
            }
            try await eventually("the cluster has formed") {
                try await nodes[0].listed().count { $0.health?.cpus != nil } == 3
            }
            try await laptop.logIn(through: nodes[0])
            try await requireStatus(laptop.asUser(Self.project), 0)
            func deploy(after change: String = "true") async throws -> ChildProcess.Result {
                let builder = "STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=~/storage.conf"
                return try await laptop.asUser("cd shop; \(change); \(builder) sctl deploy")
            }
            func response(of node: StellarCluster.Node) async throws -> String {
                let url = "http://\(node.address):8080/cgi-bin/echo"
                return try await laptop.inside("curl", "-sm", "5", "--noproxy", "*", "-d", "posted", url).output
            }

            let first = try await deploy()
            try #require(first.status == 0, "\(first)")
            try await expectEqual(Set(cluster.runs("shop", 3).map(\.node.name)).count, 3)
            for node in nodes { try await expectEqual(response(of: node), "hello one posted\n") }
            try await expectValue(nodes[1].sctl("ps", "shop", "-o", "json")) { $0.contains("\"healthy\"") }

            let unchanged = try await deploy()
            #expect(unchanged.status == 0 && unchanged.errors.contains("Uploaded 0 B"), "\(unchanged)")
            try await expectEqual(nodes[0].sctl("history", "shop", "-o", "name").split(separator: "\n").count, 1)

            let broken = try await deploy(after: "mv web/echo web/gone")
            #expect(broken.status != 0 && broken.errors.contains("nothing was deployed"), "\(broken)")

            let changed = try await deploy(after: "sed s/one/two/ web/gone > web/echo; chmod +x web/echo")
            #expect(
                changed.status == 0 && changed.errors.contains(/Uploaded\s[\d.]+\sk?B/),
                "\(changed)"
            )
            try await expectEqual(response(of: nodes[2]), "hello two posted\n")

            try await nodes[0].losePower()
            try await eventually("the other nodes run all replicas", within: .seconds(300)) {
                try await cluster.places(of: "shop", among: [nodes[1], nodes[2]]).count == 3
            }
            try await nodes[1].sctl("rollback", "shop")
            try await expectEqual(response(of: nodes[2]), "hello one posted\n")
        }
    }
}
