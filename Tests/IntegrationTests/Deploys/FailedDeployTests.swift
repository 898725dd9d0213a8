import StellarTestKit
import Testing

/// A failed deploy is over, and the next commands work. `FailedDeployTableTests` simulates many more cases.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .timeLimit(.minutes(15))
)
struct FailedDeployTests {
    @Test func aVersionThatAnswers500GetsNoVisitorAndStaysRolledBack() async throws {
        try await StellarCluster.withBusybox { cluster, node, _ in
            for (version, status) in [(1, "200 OK"), (2, "500 Error"), (3, "200 OK")] {
                // The web service starts more slowly than its worker.
                let script = #"""
                    mkdir /tmp/cgi-bin; cd /tmp; echo ok >health
                    printf '#!/bin/sh\necho Status: \#(status); echo; printf \#(version)\n' >cgi-bin/index.cgi
                    chmod +x cgi-bin/index.cgi; sleep 6; exec httpd -f -h /tmp
                    """#
                let image = try await ImageBuilder.busybox(command: ["sh", "-c", script])
                    .build(in: "\(cluster.directory)/app\(version)")
                try await node.sctl("images", "push", image.layout.directory, "--name", "app:\(version)")
            }
            try await node.writeCompose(
                """
                services:
                  web:
                    image: app:${TAG}
                    volumes: [media:/media]
                    stop_grace_period: 3s
                    deploy: {update_config: {order: start-first}}
                    x-ports: [site.test:80/http]
                    x-stellar: {health_check: {port: 80, path: /health, interval: 1s, start_period: 1m}}
                  worker:
                    image: app:${TAG}
                    command: sh -c 'printf ${TAG} >/media/worker; exec sleep 1d'
                    volumes: [media:/media]
                    stop_grace_period: 1s
                volumes:
                  media: {x-stellar: {scope: app}}
                """
            )
            let output = try await node.inProject(
                #"""
                exec 2>&1
                export TAG=1; sctl deploy
                sctl exec site.worker -- sh -c 'printf photo >/media/upload'
                while test ! -e ~/done; do
                    curl -s -m 60 -w ' %{http_code}\n' -H Host:site.test localhost >>~/responses || true
                    sleep 0.2
                done &
                trap 'touch ~/done; wait' EXIT
                if TAG=2 sctl deploy; then exit 1; fi
                sleep 10
                test "$(sctl exec site.worker -- cat /media/worker)" = 1
                sctl scale site.web 2
                TAG=3 sctl deploy
                sleep 1
                """#
            )
            let responses = try await node.inProject("cat ~/responses").split(separator: "\n")
            #expect(Set(responses) == ["1 200", "3 200"] && responses.last == "3 200", "\(output)")
            try await expectEqual(
                node.sctl("exec", "site.worker", "--", "cat", "/media/worker", "/media/upload"),
                "3photo"
            )
        }
    }

    @Test func aMigratedServiceKeepsServingAfterItsHelperHasFailed() async throws {
        try await StellarCluster.withBusybox { cluster, node, busybox in
            func deploy(_ version: Int, helper: String) async throws {
                let script = """
                    echo \(version) >>/data/starts
                    test $(cat /data/schema || echo 0) -le \(version) || exit 1
                    echo \(version) >/data/schema; exec httpd -f -h /data
                    """
                let image = try await cluster.push("app", tag: "\(version)", .busybox(command: ["sh", "-c", script]))
                try await node.writeCompose(
                    """
                    services:
                      web: {image: "\(image)", volumes: [data:/data], x-ports: [site.test:80/http], stop_signal: KILL}
                      helper: {image: "\(busybox)", command: "sh -c '\(helper)'", depends_on: [web], stop_signal: KILL}
                    volumes: {data: {}}
                    """
                )
                try await node.inProject(helper.contains("exit") ? "! sctl deploy" : "sctl deploy")
            }
            try await deploy(1, helper: "sleep 1d")
            try await deploy(2, helper: "sleep 3; exit 1")
            for command in ["true", "sctl scale site.helper 2", "sctl rm site.helper"] {
                try await node.inProject(command)
                try await expectEqual(node.request("http://site.test/schema"), "2", "after \(command)")
            }
            try await deploy(3, helper: "sleep 1d")
            try await expectEqual(node.request("http://site.test/starts"), "1\n2\n3")
        }
    }

    @Test func aRemovedServiceDoesNotReturnWithARollback() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            func service(_ name: String, page: String, then command: String = "exec httpd -f -h /tmp") -> String {
                """
                \(name): {image: "\(busybox)", command: "sh -c 'echo \(page) >/tmp/index.html; \(command)'", \
                x-ports: [\(name).test:80/http], stop_signal: KILL}
                """
            }
            for page in ["1", "2"] {
                try await node.writeCompose(
                    "services: {\(service("web", page: page)), \(service("mailer", page: "mail"))}"
                )
                try await node.inProject("sctl deploy")
            }
            try await expectEqual(node.request("http://mailer.test"), "mail")
            try await node.writeCompose("services: {\(service("web", page: "3", then: "exit 1"))}")
            for (command, page) in [
                ("sctl rm site.mailer", "2"), ("! sctl deploy --yes", "2"), ("sctl rollback site", "1"),
            ] {
                try await node.inProject(command)
                try await expectEqual(node.request("http://web.test"), page, "after \(command)")
                try await expectValue(node.request("http://mailer.test")) { $0 != "mail" }
                try await node.inProject("! sctl exec site.mailer -- true")
            }
        }
    }

    @Test func aCountThatADeployStatesReplacesAnEarlierScale() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                """
                services:
                  web:
                    image: \(busybox)
                    command: sh -c 'cat /proc/sys/kernel/random/uuid >/tmp/index.html; exec httpd -f -h /tmp'
                    stop_signal: KILL
                    deploy: {replicas: 2}
                    x-ports: [site.test:80/http]
                """
            )
            // Each replica has its own page. So many requests are certain to reach them all.
            let visit = "for i in $(seq 100); do curl -fs -m 30 -H Host:site.test localhost; done | sort -u"
            for (command, count) in [("deploy", 2), ("scale site.web 3", 3), ("deploy --scale web=2", 2)] {
                try await node.inProject("sctl \(command)")
                try await eventually("\(count) replicas answer after \(command)", within: .seconds(60)) {
                    try await node.inProject(visit).split(separator: "\n").count == count
                }
            }
        }
    }
}
