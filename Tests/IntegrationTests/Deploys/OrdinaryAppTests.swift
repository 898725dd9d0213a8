import StellarTestKit
import Testing

/// Apps that work on Docker lose no work and no requests. `WorkerRuleTests` simulates more cases.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .timeLimit(.minutes(15))
)
struct OrdinaryAppTests {
    private static let visit = "curl -s -m 60 -H Host:site.test"

    @Test func aWorkerOnAnotherNodeSavesItsLastWrite() async throws {
        try await StellarCluster.withBusybox(2) { cluster, node, busybox in
            try await node.writeCompose(
                """
                services:
                  db:
                    image: \(busybox)
                    command: sh -c 'touch /data/log; exec httpd -f -vv -h /data 2>>/data/log'
                    volumes: [data:/data]
                    stop_signal: KILL
                    x-stellar: {node: \(node.name)}
                  worker:
                    image: \(busybox)
                    # It keeps the address that it has looked up, as many clients do.
                    command: >-
                      sh -c 'db=$$(ping -c1 -W1 db | sed -n "1s/.*(\\(.*\\)).*/\\1/p"); test -n "$$db" || exit 1;
                      trap "sleep 3; timeout 3 wget -O- $$db/by-address; timeout 3 wget -O- db/by-name; exit" TERM; sleep 1d & wait'
                    depends_on: [db]
                    x-stellar: {node: \(cluster.nodes[1].name)}
                volumes: {data: {}}
                """
            )
            try await node.inProject("sctl deploy; sctl down --yes; sctl up -d; sctl rm --yes site; sctl deploy --yes")
            let log = try await node.inProject("sctl exec site.db -- cat /data/log")
            #expect(["by-address", "by-name"].map { log.ranges(of: "url:/\($0)").count } == [2, 2], "\(log)")
        }
    }

    @Test func aDaemonRestartWhileAWorkerFinishesItsTaskFailsNoDeploy() async throws {
        try await StellarCluster.withBusybox(2) { cluster, node, busybox in
            let other = cluster.nodes[1]
            try await node.writeCompose(
                """
                services:
                  worker:
                    image: \(busybox)
                    command: sh -c 'echo ${TAG}; trap "touch /tmp/stopping; sleep 10; exit" TERM; sleep 1d & wait'
                    stop_grace_period: 1m
                    x-stellar: {node: \(other.name), update: {min_healthy_time: 1s}}
                """
            )
            try await node.inProject("TAG=1 sctl deploy")
            async let deploy = node.inProject("TAG=2 sctl deploy")
            try await eventually("the worker is stopping") {
                try await other.exec("site.worker.0", "test", "-e", "/tmp/stopping").status == 0
            }
            _ = await other.stop()
            try await other.start()
            _ = try await deploy
            try await expectValue(node.sctl("logs", "--tail", "1", "site.worker")) { $0.hasSuffix("2\n") }
        }
    }

    @Test(.tags(.alsoNewest), arguments: ["", ", compress: true, path: /, policy: cookie"])
    func everyPageFindsItsScriptDuringADeploy(options: String) async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                """
                services:
                  web:
                    image: \(busybox)
                    command: sh -c 'cd /tmp; printf app.${TAG}.js >index.html; printf ${TAG} >app.${TAG}.js; exec httpd -f'
                    stop_signal: KILL
                    deploy: {replicas: 2, update_config: {monitor: 2s}}
                    x-stellar:
                      endpoints:
                        - {service: http, protocol: http, host: site.test, port: 80, config: {tls: false\(options)}}
                """
            )
            let output = try await node.inProject(
                #"""
                exec 2>&1
                TAG=1 sctl deploy
                while test ! -e ~/done; do
                    \#(Self.visit) -w ' %{http_code}\n' localhost/$(\#(Self.visit) localhost) >>~/responses || true
                    \#(Self.visit) -w ' %{http_code}\n' localhost/missing.js | grep -c 'Not Found\| 404$' >>~/missing || true
                done &
                trap 'touch ~/done; wait' EXIT
                TAG=2 sctl deploy
                sleep 1
                """#
            )
            let responses = try await node.inProject("cat ~/responses").split(separator: "\n")
            #expect(Set(responses) == ["1 200", "2 200"], "\(output)")
            // The app's own page has two such lines, and curl adds the status.
            try await expectEqual(node.inProject("sort -u ~/missing"), "3\n")
        }
    }

    @Test(.tags(.alsoNewest)) func strippingAPathChangesNothingElse() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                #"""
                services:
                  web:
                    image: \#(busybox)
                    command: >-
                      sh -c 'echo "read -r m p v; while read -r h && test \$${#h} -gt 1; do :; done;
                      echo HTTP/1.0 200 OK; echo; echo \$$p" >/tmp/serve; exec nc -ll -p 80 -e sh /tmp/serve'
                    stop_signal: KILL
                    x-stellar:
                      endpoints:
                        - {service: http, protocol: http, host: site.test, port: 80, config: {path: /m.q, strip_path: true}}
                """#
            )
            try await node.inProject("sctl deploy")
            for (path, expected) in [
                ("/m.q/img/https://a.test/b?c=//d", "/img/https://a.test/b?c=//d"),
                ("/m.q/a%2Fb//m.q/", "/a%2Fb//m.q/"),
                ("/M.q/a", "/a"), ("/m%2Eq/a", "/a"), ("/m.q//other.test/a", "/other.test/a"),
                ("/m.qhttp://other.test/../../m.q/a", "/m.qhttp://other.test/../../m.q/a"), ("/m.q", "/"),
                ("/m.q?a", "/?a"),
            ] {
                try await expectEqual(node.request("http://site.test\(path)", "--path-as-is"), expected)
            }
        }
    }

    @Test func aTypoInACheckAndAnOpenStreamDelayVisitorsOnlyBriefly() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                #"""
                services:
                  web:
                    image: \#(busybox)
                    command: >-
                      sh -c 'cd /tmp; mkdir cgi-bin; printf ${TAG} >index.html;
                      printf "#!/bin/sh\necho; echo; exec sleep 1d" >cgi-bin/stream; chmod +x cgi-bin/*; exec httpd -f'
                    volumes: [data:/data]
                    stop_signal: KILL
                    x-ports: [site.test:80/http]
                    x-stellar: {health_check: {port: 80, path: "/${CHECK}", interval: 1s, start_period: 40s}}
                volumes: {data: {}}
                """#
            )
            let output = try await node.inProject(
                #"""
                exec 2>&1
                TAG=1 CHECK= sctl deploy
                \#(Self.visit) localhost/cgi-bin/stream >/dev/null &
                while test ! -e ~/done; do
                    \#(Self.visit) -w ' %{http_code}\n' localhost >>~/responses || true
                    sleep 0.2
                done &
                trap 'touch ~/done; wait' EXIT
                if TAG=2 CHECK=typo sctl deploy; then exit 1; fi
                sleep 1
                """#
            )
            let responses = try await node.inProject("cat ~/responses").split(separator: "\n")
            #expect(Set(responses) == ["1 200", "2 200"] && responses.last == "1 200", "\(output)")
        }
    }

    @Test func aSiteThatFailsIsReportedUntilItWorksAgain() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                #"""
                services:
                  web:
                    image: \#(busybox)
                    command: >-
                      sh -c 'cd /tmp; mkdir cgi-bin; echo 200 >status; echo ${TAG};
                      printf "#!/bin/sh\necho Status: \$$(cat /tmp/status) X; echo" >cgi-bin/index.cgi; chmod +x cgi-bin/*; exec httpd -f'
                    stop_signal: KILL
                    x-ports: [site.test:80/http]
                """#
            )
            try await node.inProject("TAG=1 sctl deploy; TAG=2 sctl deploy")
            func alerts(afterSetting status: Int) async throws -> String {
                try await node.inProject(
                    "sctl exec site.web -- sh -c 'echo \(status) >/tmp/status'; \(Self.visit) localhost; sctl alerts list"
                )
            }
            let alert = try await eventually("the alert", within: .seconds(180), every: .seconds(2)) {
                let text = try await alerts(afterSetting: 500)
                return text.contains("server error") ? text : nil
            }
            #expect(alert.contains("version 2") && alert.contains("rollback site"))
            try await expectValue(node.sctl("ls")) { $0.contains("% errors") }
            try await expectValue(node.run("why", "site").output) { $0.contains("(5xx)") && $0.contains("rollback") }
            try await expectValue(node.run("cluster", "health")) { "\($0)".contains("(5xx)") }
            try await eventually("the alert ends", within: .seconds(180), every: .seconds(1)) {
                try await !alerts(afterSetting: 200).contains("server error")
            }
        }
    }
}
