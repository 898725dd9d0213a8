import StellarAPI
import StellarCore
import SwiftProtobuf
import Testing

@testable import StellarCLI

@Suite("apps inspect")
struct InspectionTests {
    static func container(_ name: String, _ change: (inout RuntimeReplica) -> Void = { _ in }) -> RuntimeReplica {
        var service = RuntimeReplica.with {
            $0.name = name
            $0.image = "docker.io/library/redis:alpine"
            $0.runtime = "io.containerd.runtime.v1.linux"
            $0.snapshotter = "overlayfs"
            $0.node = "ctr-00"
            $0.labels = [
                "containerd.io/restart.status=running", "stellar.io/application=example", "stellar.io/network=true",
            ]
        }
        change(&service)
        return service
    }

    @Test("Matches the original README exactly")
    func readme() {
        let app = ApplicationApp.with {
            $0.name = "example"
            $0.replicas = [Self.container("example.redis")]
        }
        #expect(
            ApplicationInspection(app).text == """
                Name: example

                Services:
                  Name: example.redis
                  Image: docker.io/library/redis:alpine
                  Runtime: io.containerd.runtime.v1.linux
                  Snapshotter: overlayfs
                  Labels:
                    containerd.io/restart.status=running
                    stellar.io/application=example
                    stellar.io/network=true


                """
        )
    }

    @Test func replicasWithDifferentImagesEachShowTheirOwn() {
        func text(_ digests: [String]) -> String {
            let replicas = digests.enumerated().map { number, digest in
                Self.container("shop.db.\(number)") { ($0.imageDigest, $0.status.state) = (digest, "running") }
            }
            return ApplicationInspection(.with { $0.replicas = replicas }).text
        }
        let own = "      Image: docker.io/library/redis:alpine\n      Digest: sha256:new\n"
        #expect(text(["sha256:old", "sha256:new"]).contains(own))
        #expect(!text(["sha256:new", "sha256:new"]).contains("      Image:"))
    }

    @Test("A stopped or completed app is not reported as incomplete")
    func atRest() {
        var app = ApplicationApp()
        #expect(app.statusSummary == "stopped")
        app.replicas = [
            Self.container("job.main.0") { ($0.status.state, $0.status.nodeStatus) = ("completed", "alive") }
        ]
        #expect(app.statusSummary == "completed")
        app.replicas.append(
            Self.container("job.web.0") { ($0.status.state, $0.status.nodeStatus) = ("running", "alive") }
        )
        #expect(app.statusSummary == "running")
        app.replicas[1].status.health = "unhealthy"
        #expect(app.statusSummary == "0 of 1 ready, 1 unhealthy")
    }

    @Test func aFailedJobIsNotCountedAsAReplica() throws {
        var app = ApplicationApp()
        app.replicas = [Self.container("shop.sync.0") { ($0.status.state, $0.isJob) = ("failed", true) }]
        #expect(app.statusSummary == "idle, 1 job failed")
        app.replicas.append(Self.container("shop.web.0") { $0.status.state = "running" })
        #expect(app.statusSummary == "running, 1 job failed")
    }

    @Test(arguments: [(80, "http://shop.test/"), (8080, "http://shop.test:8080/")])
    func urlIncludesProxyPort(port: UInt32, url: String) {
        let endpoint = RuntimeEndpoint.with { ($0.protocol, $0.host) = (.http, "shop.test") }
        let app = ApplicationApp.with { $0.replicas = [Self.container("shop.web.0") { $0.endpoints = [endpoint] }] }
        #expect(ApplicationInspection(app, proxy: .with { $0.httpPort = port }).text.contains("- \(url)\n"))
    }

    @Test("Additions follow the README's lines: other labels, endpoints, replicas by number")
    func extended() {
        let app = ApplicationApp.with {
            $0.name = "example"
            $0.labels = ["team=shop"]
            $0.replicas = [10, 2].map { number in
                Self.container("example.redis.\(number)") {
                    $0.labels += ["env=prod", "stellar.io/restart=true"]
                    $0.endpoints = [
                        .with {
                            $0.service = "redis"; $0.protocol = .tcp; $0.port = 6379
                        }
                    ]
                    $0.status = .with {
                        $0.state = number == 2 ? "running" : "failed"
                        $0.address = "172.16.0.\(number)"
                        $0.restarts = number == 2 ? 0 : 3
                        $0.reason = number == 2 ? "" : "exit code 1"
                    }
                }
            }
        }
        #expect(
            ApplicationInspection(app).text == """
                Name: example

                Services:
                  Name: example.redis
                  Image: docker.io/library/redis:alpine
                  Runtime: io.containerd.runtime.v1.linux
                  Snapshotter: overlayfs
                  Labels:
                    containerd.io/restart.status=running
                    stellar.io/application=example
                    stellar.io/network=true
                    env=prod
                    stellar.io/restart=true
                  Endpoints:
                    - Service: redis
                      Protocol: TCP
                      Host: \("")
                      Port: 6379
                  Replicas:
                    - Name: example.redis.2
                      Node: ctr-00
                      Address: 172.16.0.2
                      Status: running
                    - Name: example.redis.10
                      Node: ctr-00
                      Address: 172.16.0.10
                      Status: failed (exit code 1)
                      Restarts: 3

                Labels:
                  team=shop


                """
        )
    }

    @Test("ls counts services and running replicas")
    func list() {
        let apps = [
            ApplicationApp.with {
                $0.name = "web"
                $0.replicas = [
                    Self.container("web.a.0") { $0.status.state = "running" },
                    Self.container("web.a.1") { $0.status.state = "restarting" },
                    Self.container("web.a.2") {
                        $0.node = "ctr-02"
                        $0.status.state = "unknown"
                        $0.status.nodeStatus = "dead"
                        $0.status.nodeLastSeen.seconds = 1000 - 180
                    },
                ]
            },
            ApplicationApp.with {
                $0.name = "example"
                $0.replicas = [
                    Self.container("example.redis.0") {
                        $0.status.state = "running"
                        $0.status.nodeStatus = "alive"
                        $0.endpoints = [.with { ($0.protocol, $0.host) = (.http, "example.test") }]
                    }
                ]
            },
        ]
        #expect(
            ApplicationsList.table(apps, now: 1000) == """
                NAME                SERVICES            STATUS                               LAST SEEN       READY   URL
                example             1                   running                              now             1/1     http://example.test/
                web                 1                   1 of 3 running, 1 on ctr-02 (dead)   3 minutes ago   1/3     \("")

                """
        )
    }
}
