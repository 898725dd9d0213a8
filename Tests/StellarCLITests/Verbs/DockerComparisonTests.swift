import FoundationEssentials
import StellarCore
import Testing

@testable import StellarCLI

struct DockerComparisonTests {
    private var comparison: DockerComparison
    private var differences: [String] { comparison.differences { _, _ in [:] } }

    init() throws {
        let container = """
            {"name": "shop-web-1", "created": "", "isRunning": true, "imageID": "a", "networks": {"backend": {}},
             "host": {"Memory": 0, "PortBindings": {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "8080"}], "81/tcp": null}},
             "configuration": {"Image": "nginx", "Env": ["KEY=secret", "PATH=/bin", "UNSET"], "Entrypoint": ["start"], "Cmd": ["serve"],
               "Labels": {"com.docker.compose.project": "shop", "com.docker.compose.service": "web"}}}
            """
        let image = """
            {"Id": "a", "Architecture": "amd64", "Config": {"Env": ["PATH=/bin", "KEY="], "Entrypoint": ["start"], "Cmd": ["serve"]}}
            """
        var web = Service(name: "web", image: "docker.io/library/nginx:latest", process: .init(env: ["KEY=secret"]))
        web.ports = [PublishedPort(8080...8080, to: 80)]
        comparison = DockerComparison(
            app: App(name: "shop", services: [web]),
            containers: [try JSONDecoder().decode(DockerContainer.self, from: Data(container.utf8))],
            images: ["a": try JSONDecoder().decode(DockerImage.self, from: Data(image.utf8))]
        )
    }

    @Test func theImagesDefaultsAreNoDifferences() { #expect(differences == []) }

    @Test mutating func namesEachDifferenceWithoutSecrets() {
        var web = Service(name: "web", image: "nginx:2", process: .init(user: "www", env: ["DEBUG=1"]), replicas: 2)
        web.process.entrypoint = ["start"]
        web.resources.memory = 64 << 20
        web.privileged = true
        comparison.app.services = [web]
        let expected = [
            "web: the number of replicas is 1 on Docker, and 2 here",
            "web: the image is nginx on Docker, and nginx:2 here",
            "web: these variables differ: DEBUG, KEY",
            "web: the command or entrypoint differs",
            "web: the user is root on Docker, and www here",
            "web: the memory limit is not set on Docker, and 64 MiB here",
            "web: only Docker has port 8080:80",
            "web: only your files have privileged mode",
        ]
        #expect(differences == expected)
    }

    @Test mutating func findsServicesThatAreLeftBehind() {
        comparison.others = comparison.containers
        comparison.others[0].name = "infra-pg-1"
        comparison.app.services = []
        #expect(differences.first?.hasPrefix("web: your files lack this service") == true)
        #expect(differences.last?.hasPrefix("the network backend also has infra-pg-1") == true)
    }
}
