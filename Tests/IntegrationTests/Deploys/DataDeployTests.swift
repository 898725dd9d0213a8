import StellarTestKit
import Testing

/// Deploys apps that have data, and checks that data and the responses to their visitors.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .timeLimit(.minutes(15))
)
struct DataDeployTests {
    /// Posts small and large orders until the script ends. `codes` gets the status of each.
    private static let traffic = """
        post() {
            while test ! -e ~/done; do
                head -c $1 /dev/zero | curl -s -m 60 -o /dev/null -w '%{http_code}\\n' --data-binary @- -H Host:orders.test \
                    localhost/$(shuf -i 1-2000000000 -n 1)/$1 >>~/codes || true
                sleep 0.3
            done
        }
        rm -f ~/done; post 10 & post 300000 &
        trap 'touch ~/done; wait' EXIT
        """

    @Test(.tags(.alsoNewest), .requires(.shop, .postgres)) func laptopAndCILoseNoOrder() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let python = try await cluster.push("python", ShopImages().plainPython())
            let postgres = try await cluster.push("postgres", PostgresImage.builder())
            let node = cluster.nodes[0]
            try await cluster.form()
            try await node.inProject("mkdir src; cp \(Checkout.path("Tests/IntegrationTests/probes/orders.py")) src")
            _ = try node.file(
                "site/compose.yaml",
                """
                name: site
                services:
                  db:
                    image: \(postgres)
                    environment: {POSTGRES_PASSWORD: secret}
                    healthcheck: {test: pg_isready -h 127.0.0.1}
                    x-machines: [node-0]
                  web:
                    image: \(python)
                    command: /usr/bin/gunicorn --preload --chdir /src -b 0.0.0.0:80 orders:app
                    environment: [START_SECONDS]
                    depends_on: {db: {condition: service_healthy}}
                    volumes: [./src:/src, ./data:/data, ./uploads:/uploads]
                    x-ports: [orders.test:80/http]
                    x-machines: [node-1]
                    x-stellar: {health_check: {port: 80, path: "${CHECK:-/}", interval: 1s, start_period: "${GRACE:-1m}"}}
                """
            )
            // The developer's copy has a database whose changes are still in its log.
            let local = """
                python3 -c "import os, sqlite3; c = sqlite3.connect('data/app.db'); \
                c.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t$$ (id)'); os._exit(0)"; date >uploads/test$$
                """
            let commit = "git add .; git -c user.name=a -c user.email=a@b commit -qm change"
            let refusal = try await node.inProject(
                "mkdir data uploads; ls -d data uploads >.gitignore; : >src/old.py; git init -q; \(commit); \(local); ! sctl deploy 2>&1"
            )
            #expect(refusal.contains("--untracked ./data=never") && refusal.contains("--untracked ./uploads=never"))
            try await node.inProject("sctl deploy --untracked data=never --untracked ./uploads/=never")

            let output = try await node.inProject(
                """
                \(Self.traffic)
                exec 2>&1
                CHECK=/typo GRACE=1s sctl deploy && exit 1
                \(local); sed -i s/'"one"'/'"two"'/ src/orders.py; \(commit); START_SECONDS=8 sctl deploy --verbose
                sctl restart site.web
                git clone -q . ../ci; cd ../ci; git rm -q src/old.py; sctl deploy
                echo broken >>src/orders.py; ! sctl deploy
                """
            )
            #expect(output.contains("Downtime for site.web") && output.contains("./data/app.db-wal"))
            #expect(output.ranges(of: "was rolled back").count == 2, "\(output)")
            let codes = try await node.inProject("cat ~/codes").split(separator: "\n")
            #expect(Set(codes) == ["200"], "\(output)\nstatuses: \(codes.joined(separator: " "))")
            try await expectEqual(
                node.inProject("curl -s -H Host:orders.test localhost"),
                "two \(codes.count) \(codes.count) \(codes.count)"
            )
            try await node.inProject("sctl exec site.web -- test ! -e /src/old.py")
            let head = try await node.inProject("git rev-parse HEAD").prefix(7)
            try await expectValue(node.sctl("history", "site")) {
                $0.contains("\(head) ") && $0.contains("\(head)-dirty")
            }
        }
    }

    @Test func anUpgradeIsDeliberateAndIsNotUndoneAfterItHasWritten() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            func release(_ script: String) async throws -> String {
                try await cluster.push("app", ImageBuilder.busybox(command: ["sh", "-c", "chown 0 /data; \(script)"]))
            }
            let serve = "exec httpd -f -h /data"
            let image = try await release("printf 1 >/data/schema; \(serve)")
            let node = cluster.nodes[0]
            try await node.start()
            let service =
                #"{image: "\#(image)", ports: ["8080:80"], volumes: [data:/data], environment: [A], stop_signal: KILL}"#
            try await node.inProject("echo 'services: {app: \(service)}' >compose.yaml; sctl deploy")

            _ = try await release("exit 1")
            for command in ["A=1 sctl deploy -q", "sctl ls"] {
                try await expectValue(node.inProject("\(command) 2>&1")) { $0.contains("sctl deploy --pull app") }
            }
            // Another app moves the node's own tag too.
            try await node.inProject("sctl rm site; sctl deploy -p other || sctl rm other")
            try await expectValue(node.inProject("sctl deploy -q 2>&1")) { $0.contains("sctl deploy --pull app") }
            try await expectEqual(node.inProject("get schema"), "1")
            try await expectValue(node.inProject("! sctl deploy --pull app 2>&1")) { $0.contains("was rolled back") }

            _ = try await release("printf 2 >/data/schema; test $A && \(serve)")
            try await expectValue(node.inProject("sctl deploy --pull -o json 2>&1 || echo status $?")) { output in
                ["was not rolled back", #""outcome": "stopped""#, "status 9"].allSatisfy { output.contains($0) }
            }
            try await expectEqual(node.inProject("A=1 sctl deploy; get schema"), "2")
            try await node.refuses("rollback", "site", saying: "add --yes")
            try await expectEqual(node.inProject("get schema"), "2")
            try await expectEqual(node.inProject("sctl rollback site --yes >&2; get schema"), "1")

            try await expectValue(node.inProject("sed -i 's/{app:/{other:/' compose.yaml; ! sctl deploy 2>&1")) {
                $0.contains("would remove every service")
            }
        }
    }
}
