import FoundationEssentials
import StellarCompose
import StellarCore
import StellarTestKit
import Testing

/// Translates compose files, and checks the app that the app file's decoder makes of the result.
struct TranslationTests {
    private struct Result {
        var translation: ComposeTranslation
        var sources: SourceMap

        func messages(_ severity: Diagnostic.Severity) -> [String] {
            translation.diagnostics.filter { $0.severity == severity }.map(sources.describe)
        }

        func app() throws -> App {
            try #require(messages(.error) == [])
            return try AppSpec(translation.document).app
        }
    }

    private func translate(_ text: String, files: [String: String] = [:]) -> Result {
        var contents = ["/my_shop/compose.yaml": text]
        for (path, content) in files { contents["/my_shop/\(path)"] = content }
        let disk = MemoryFiles(contents: contents)
        let project = ComposeLoader(workingDirectory: "/my_shop", environment: [:], files: disk).load()
        return Result(
            translation: ComposeTranslation(project, files: disk),
            sources: project.sources
        )
    }

    @Test(arguments: [("replicas: 2", "use deploy.replicas"), ("Hostname: a", "use hostname")])
    func nativeSettingsAreOnlyThoseThatComposeLacks(setting: String, advice: String) {
        let errors = translate("services: {web: {image: a, x-stellar: {\(setting)}}}").messages(.error)
        #expect(errors.count == 1 && errors[0].hasSuffix(advice), "\(errors)")
    }

    @Test(arguments: ["type: bind, source: ./up", "type: volume, source: up"], [false, true])
    func startFirstNeedsADeclaredScope(mount: String, isDeclared: Bool) throws {
        let scope = isDeclared ? "x-stellar: {scope: app}" : ""
        let service = "image: a, volumes: [{\(mount), target: /up, \(mount.contains("bind") ? scope : "")}]"
        for worker in ["", "worker: {\(service)}"] {
            let web = "web: {\(service), deploy: {update_config: {order: start-first}}}"
            let result = translate("{services: {\(web), \(worker)}, volumes: {up: {\(scope)}}}", files: ["up/a": ""])
            try expectEqual(result.app().service(named: "web")?.canOverlap, isDeclared)
            #expect(result.messages(.warning).isEmpty == isDeclared)
        }
    }

    /// Each case is the keys of a compose service, and the fields that the same service has in an app file.
    @Test(arguments: [
        (
            "command: sh -c 'a b', user: 33, working_dir: /w",
            #""process": {"command": ["sh", "-c", "a b"], "user": "33", "workdir": "/w"}"#
        ),
        ("user: ':', working_dir: /a/../b", #""process": {"user": "0", "workdir": "/b"}"#),
        ("environment: ['A = 1'], labels: ['b = 2']", #""process": {"env": ["A = 1"]}, "labels": ["b = 2"]"#),
        ("privileged: true, cap_add: [NET_ADMIN]", #""privileged": true"#),
        ("cap_add: [CHOWN], cap_drop: [cap_chown, KILL]", #""capabilities": {"add": ["CHOWN"], "drop": ["KILL"]}"#),
        ("cpu_quota: 10000, cpu_period: 30000, cpu_count: 2", #""resources": {"cpu": 0.333}"#),
        (
            "hostname: a_b, extra_hosts: ['c_d:10.0.0.1']",
            #""hostname": "a_b", "aliases": ["a_b"], "extra_hosts": ["c_d=10.0.0.1"]"#
        ),
        ("ports: ['8000-8010:80'], devices: ['/dev/a:rw']", #""ports": ["8000:80"], "devices": ["/dev/a:/dev/a:rw"]"#),
        ("volumes_from: [], dns: '', platform: amd64, pull_policy: build", #""init": false"#),
        ("entrypoint: []", #""process": {"skip_entrypoint": true}"#),
        ("healthcheck: {interval: 2s, retries: 5}", #""image_check": {"interval": "2s", "retries": 5}"#),
        ("extra_hosts: ['a=10.0.0.1,10.0.0.2']", #""extra_hosts": ["a=10.0.0.1", "a=10.0.0.2"]"#),
        ("entrypoint: '', command: [a]", #""process": {"args": ["a"]}"#),
        ("environment: {A: 1, B: ''}", #""process": {"env": ["A=1", "B="]}"#),
        (
            "shm_size: 64MB, mem_limit: 1.5g, cpus: 0.5",
            #""shm_size": "64MiB", "resources": {"memory": "1536MiB", "cpu": 0.5}"#
        ),
        ("gpus: all, devices: [nvidia.com/gpu=all, 'a.b/c=0:1']", #""devices": ["nvidia.com/gpu=all", "a.b/c=0:1"]"#),
        ("gpus: [{count: 2}], runtime: nvidia", #""devices": ["nvidia.com/gpu=0", "nvidia.com/gpu=1"]"#),
        ("gpus: [{driver: cdi, device_ids: [a.b/c=d]}]", #""devices": ["a.b/c=d"]"#),
        ("runtime: nvidia", #""devices": ["nvidia.com/gpu=all"]"#),
        (
            "runtime: nvidia, environment: [NVIDIA_VISIBLE_DEVICES=1]",
            #""devices": ["nvidia.com/gpu=1"], "process": {"env": ["NVIDIA_VISIBLE_DEVICES=1"]}"#
        ),
        (
            "deploy: {resources: {reservations: {devices: [{capabilities: [gpu], device_ids: ['3']}]}}}",
            #""devices": ["nvidia.com/gpu=3"]"#
        ),
        ("mem_reservation: 64m", #""reservations": {"memory": "64MiB"}"#),
        (
            "deploy: {resources: {reservations: {cpus: '0.0001', memory: 20M}}}",
            #""reservations": {"cpu": "10m", "memory": "20MiB"}"#
        ),
        ("deploy: {resources: {limits: {cpus: '0', memory: '0'}}}", #""init": false"#),
        (
            "read_only: yes, tty: 'true', cap_drop: [ALL]",
            #""read_only": true, "tty": true, "capabilities": {"drop": ["ALL"]}"#
        ),
        ("security_opt: ['no-new-privileges:true']", #""no_new_privileges": true"#),
        (
            "ulimits: {nofile: {soft: '10', hard: 20}, memlock: -1}",
            #""ulimits": {"nofile": {"soft": 10, "hard": 20}, "memlock": "unlimited"}"#
        ),
        (
            "build: {context: ./api, target: prod, args: [A=1, UNSET]}",
            #""build": {"context": "./api", "target": "prod", "args": ["A=1"]}"#
        ),
        ("restart: no", #""restart": false"#),
        ("restart: 'on-failure:5'", #""restart": {"condition": "on-failure", "max_retries": 5}"#),
        ("ports: ['127.0.0.1:8080:80', '53:53/udp', 3000]", #""ports": ["127.0.0.1:8080:80", "53:53/udp", "3000"]"#),
        ("ports: ['80:80'], x-ports: ['a.test:80/https']", #""endpoints": ["a.test:80/https"]"#),
        (
            "x-ports: ['a.test:80', '81:80@host']",
            #""endpoints": ["a.test:80/https"], "ports": [{"port": "81:80", "mode": "host"}]"#
        ),
        ("ports: ['0.0.0.0:25:25']", #""ports": ["0.0.0.0:25:25"]"#),
        ("ports: ['0.0.0.0:25:25', '[::]:25:25']", #""ports": ["25:25"]"#),
        ("ports: [{target: 80, published: 81}]", #""ports": ["81:80"]"#),
        ("ports: [{target: 80, published: 81, mode: ingress}]", #""ports": [{"port": "81:80", "mode": "mesh"}]"#),
        ("network_mode: host, ports: ['80:80']", #""network": "host""#),
        (
            "container_name: My_Web, hostname: www",
            #""aliases": ["My_Web", "www"], "hostname": "www", "update": {"order": "stop_first"}"#
        ),
        ("container_name: web, ports: ['81:80']", #""ports": ["81:80"]"#),
        ("expose: [80]", #""update": {"order": "start_first"}"#),
        ("expose: [80], network_mode: host", #""network": "host""#),
        ("restart: unless-stopped", #""restart": true"#),
        (
            "volumes: ['db_data:/d', /cache]",
            #""volumes": ["db-data:/d", {"name": "web-cache", "destination": "/cache", "scope": "replica"}]"#
        ),
        (
            "volumes: ['/srv/a:/a', '/srv/b:/b:ro']",
            #""mounts": [{"source": "/srv/a", "destination": "/a", "create": true}, {"source": "/srv/b", "destination": "/b", "options": ["ro"], "create": true}]"#
        ),
        (
            "tmpfs: '/t:size=1m'",
            #""mounts": [{"type": "tmpfs", "destination": "/t", "options": ["nosuid", "nodev", "noexec", "size=1m"]}]"#
        ),
        ("pid: host, ipc: host", #""pid": "host", "ipc": "host""#),
        (
            "healthcheck: {test: a b, interval: 5s}",
            #""health_check": {"command": ["/bin/sh", "-c", "a b"], "interval": "5s", "timeout": "30s", "start_period": "2m"}"#
        ),
        ("healthcheck: {disable: true}", #""health_check": {"type": "none"}"#),
        ("logging: {options: {max-size: 10m, max-file: '3'}}", #""logging": {"max_size": "10MiB", "max_files": 3}"#),
        ("logging: {driver: none}", #""keep_logs": false"#),
        (
            "deploy: {replicas: 3, update_config: {order: stop-first}}",
            #""replicas": 3, "update": {"order": "stop_first"}"#
        ),
        (
            "deploy: {placement: {constraints: [node.labels.a.b == c, node.role == manager]}}",
            #""placement_preference": {"labels": {"a.b": "c"}}"#
        ),
        ("pre_start: [{command: a b, environment: [A=1]}]", #""pre_start": [{"command": ["a", "b"], "env": ["A=1"]}]"#),
        (
            "user: a, working_dir: /w, x-stellar: {lost_after: 5s}",
            #""lost_after": "5s", "process": {"user": "a", "workdir": "/w"}"#
        ),
    ])
    func aServiceKeepsItsMeaning(keys: String, fields: String) throws {
        var expected = try AppFile.parse(
            #"{"name": "my-shop", "services": [{"name": "web", "image": "x", "stop_grace_period": "10s", \#(fields)}]}"#
        )
        if !keys.contains("restart") { expected.services[0].restart = .onFailure }
        if expected.services[0].networkMode == .cluster {
            expected.services[0].networks = [ServiceNetwork(name: "my_shop_default", isExternal: true)]
        }
        try expectEqual(translate("services: {web: {image: x, \(keys)}}").app(), expected)
    }

    @Test func portForIPv6AloneDoesNotOpenForIPv4() {
        let errors = translate("services: {web: {image: a, ports: ['[::]:25:25']}}").messages(.error)
        #expect(errors.contains { $0.contains("IPv6 only") }, "\(errors)")
    }

    @Test func buildArgumentWithoutValueComesFromTheEnvironment() throws {
        let result = translate("services: {a: {build: {args: [SET, UNSET, OWN=2]}}}", files: [".env": "SET=1\nOWN=3"])
        try expectEqual(result.app().services[0].build?.args.sorted(), ["OWN=2", "SET=1"])
    }

    @Test func buildKeepsItsInputsAndUploadsNoSecret() throws {
        let app = try translate(
            """
            services:
              a:
                build:
                  dockerfile_inline: FROM base
                  additional_contexts: [base=service:My_Base, docs=docs]
                  secrets: [token, {source: key, target: npm}]
                  ssh: [default, git=id]
                  extra_hosts: {db: 10.0.0.1}
                  network: none
                  pull: "true"
                  no_cache: true
                  cache_from: [shop/a:cache, "type=registry,ref=shop/b", "type=local,src=/etc"]
                  shm_size: 2g
                  ulimits: {nproc: 100, nofile: {soft: 10, hard: 20}}
            secrets: {token: {environment: TOKEN}, key: {file: key}}
            """
        ).app()
        var expected = ImageBuild(context: "./")
        expected.inlineDockerfile = "FROM base"
        expected.additionalContexts = ["base": "service:my-base", "docs": "./docs"]
        expected.secrets = ["token": .environment("TOKEN"), "npm": .file("./key")]
        expected.ssh = ["default": "", "git": "./id"]
        expected.extraHosts = [HostEntry(name: "db", address: "10.0.0.1")]
        expected.network = "none"
        expected.pullsBaseImages = true
        expected.ignoresCache = true
        expected.cacheImages = ["shop/a:cache", "shop/b"]
        expected.sharedMemory = 2 << 30
        expected.ulimits = [
            ProcessLimit(name: "nofile", soft: 10, hard: 20), ProcessLimit(name: "nproc", soft: 100, hard: 100),
        ]
        #expect(app.services[0].build == expected && app.secrets.isEmpty)
    }

    @Test func networksHaveTheirDockerNames() throws {
        let app = try translate(
            """
            name: shop
            services:
              a: {image: x}
              b: {image: x, networks: [back], ports: ["5432:5432"]}
              c: {image: x, networks: [back, edge, named], ports: ["81:80"]}
              d: {image: x, network_mode: bridge}
            networks: {back: {internal: true}, edge: {external: true}, named: {name: other}}
            """
        ).app()
        let names = app.services.map { $0.networks.map { $0.clusterName(in: "shop") } }
        #expect(names == [["shop_default"], ["shop_back"], ["shop_back", "edge", "other"], ["bridge"]])
        #expect(app.services[2].networks.map(\.isInternal) == [true, false, false])
        #expect(app.services.map(\.ports.count) == [0, 0, 1, 0])
    }

    @Test func longNamesAreShortenedAndStillResolve() throws {
        let long = String(repeating: "n", count: 60)
        let app = try translate(
            "name: \(long)\nservices: {\(long)1: {image: x}, \(long)2: {image: x, depends_on: [\(long)1]}}"
        ).app()
        #expect(app.services.map(\.aliases) == [[long + "1"], [long + "2"]])
        #expect(app.services[1].dependsOn == [app.services[0].name: .started])
    }

    @Test func networkReferencesLeadToTheOwner() throws {
        let app = try translate(
            """
            services:
              a_vpn: {image: x, container_name: tunnel}
              b: {image: x, network_mode: "container:tunnel", container_name: other}
              c: {image: x, network_mode: "service:b"}
              d: {image: x, network_mode: host}
              e: {image: x, network_mode: "service:d"}
            """
        ).app()
        #expect(app.services.map(\.networkMode) == [.cluster, .service("a-vpn"), .service("a-vpn"), .host, .host])
    }

    @Test func namesAndOrderSurvive() throws {
        let app = try translate(
            """
            services:
              DB.main: {image: db, networks: {default: {aliases: [pg]}}}
              run_migrations: {image: app, depends_on: [DB.main], restart: "no"}
              web:
                image: app
                links: ["DB.main:database"]
                depends_on: {run_migrations: {condition: service_completed_successfully}}
            x-jobs:
              report: {image: app, triggers: {schedule: [{cron: "0 3 * * *", timezone: Europe/Berlin}]}}
            """
        ).app()
        #expect(app.service(named: "db-main")?.aliases == ["DB.main", "database"])
        #expect(app.service(named: "db-main")?.networks.map(\.aliases) == [["pg"]])
        #expect(app.service(named: "run-migrations")?.job?.runsOnDeploy == true)
        #expect(app.service(named: "web")?.dependsOn == ["run-migrations": .completed, "db-main": .started])
        #expect(app.service(named: "report")?.job?.timeZone == "Europe/Berlin")
    }

    @Test func everyWritableProjectPathIsAVolume() throws {
        let text =
            "services: {web: {image: x, volumes: ['./a.conf:/a', '/my_shop/html:/h:ro', './empty:/e', '/my_shop/data:/var/lib/db']}}"
        var files = ["a.conf": "a", "html/index.html": "b", "empty/": ""]
        let first = try translate(text, files: files).app().services[0]
        #expect(first.volumes.map(\.name) == ["file-a-conf", "dir-empty", "dir-data"])
        #expect(first.volumes.map(\.source) == ["./a.conf", "./empty", "./data"])
        #expect(first.files.map(\.destination) == ["/h"] && first.mounts.isEmpty)

        // The user has since run the project with Docker on their laptop.
        files["data/table"] = "rows"
        try expectEqual(translate(text, files: files).app().services[0], first)
    }

    @Test func nestedPathsShowTheSameFiles() throws {
        let text = "services: {app: {image: x, volumes: ['.:/app']}, web: {image: y, volumes: ['./pub/static:/s:ro']}}"
        let mounts = try translate(text).app().services.map {
            $0.volumes.map { "\($0.name) \($0.destination) \($0.readOnly)" }
        }
        #expect(mounts == [["dir /app false", "dir-pub-static /app/pub/static false"], ["dir-pub-static /s true"]])
    }

    @Test(arguments: [
        ("{type: volume, source: there, target: /d, volume: {subpath: www}}", "\"/srv/www\""),
        ("{type: volume, source: here, target: /d, volume: {subpath: www}}", "here/www"),
        ("{type: bind, source: /srv, target: /d, volume: {subpath: www}}", "\"/srv/www\""),
        ("{type: bind, source: ./here, target: /d, volume: {subpath: www}}", "here/www"),
        ("{type: bind, source: /srv, target: /d, bind: {subpath: www}}", "not a supported key"),
        ("{type: tmpfs, target: /d, volume: {subpath: www}}", "remove it"),
    ])
    func aSubpathThatCannotBeHonouredIsRefused(mount: String, advice: String) {
        let errors = translate(
            """
            services: {a: {image: x, volumes: [\(mount)]}}
            volumes:
              here: {driver_opts: {type: none, o: bind, device: /my_shop/here}}
              there: {driver_opts: {type: none, o: bind, device: /srv}}
            """
        ).messages(.error)
        #expect(errors.count == 1 && errors[0].contains(advice), "\(errors)")
    }

    @Test(arguments: ["source: v, ", ""]) func aManagedVolumeKeepsItsSubpath(source: String) throws {
        let mount = "{type: volume, \(source)target: /d, volume: {subpath: www}}"
        let app = try translate("services: {a: {image: x, volumes: [\(mount)]}}\nvolumes: {v: }").app()
        #expect(app.services[0].volumes.map(\.subpath) == ["www"])
    }

    @Test func externalAndBoundVolumes() throws {
        let service = try translate(
            """
            services: {a: {image: x, volumes: ['old:/1', 'here:/2', 'there:/3']}}
            volumes:
              old: {external: true}
              here: {driver_opts: {type: none, o: bind, device: /my_shop/here}}
              there: {driver_opts: {type: none, o: "bind,ro", device: /srv}}
            """
        ).app().services[0]
        #expect(service.volumes.map(\.isExternal) == [true, false] && service.volumes.map(\.source) == ["", "./here"])
        #expect(service.mounts.map(\.options) == [["ro"]])
        #expect(service.mounts.map(\.source) == ["/srv"] && !service.privileges(allowedMounts: []).isEmpty)
    }

    @Test(arguments: [
        ("services: {a: {image: x, volumes: ['v:/v']}}\nvolumes: {v: {name: shared}}", "cannot share it"),
        ("services: {a: {image: x, volumes: ['dta:/v']}}\nvolumes: {data: }", "check its spelling"),
        ("services: {a: {image: x, volumes: ['./Caddyfile:/Caddyfile:ro']}}", "./Caddyfile does not exist"),
        ("services: {a: {image: x, volumes: ['./app.db:/app.db']}}", "the cluster must already have it"),
    ])
    func warnsAboutMountThatBehavesDifferently(text: String, message: String) {
        let warnings = translate(text, files: ["a.json": "{}"]).messages(.warning)
        #expect(warnings.count == 1 && warnings[0].contains(message), "\(warnings)")
    }

    @Test(arguments: [
        "cpu_shares: 2", "memswap_limit: 1g", "oom_kill_disable: true", "platform: linux/amd64", "annotations: [a=b]",
        "logging: {options: {mode: non-blocking}}", "build: {labels: [a=b]}",
        "networks: {default: {interface_name: a}}",
        "deploy: {endpoint_mode: dnsrr}", "deploy: {restart_policy: {delay: 1h}}",
        "deploy: {update_config: {delay: 1m}}",
        "deploy: {placement: {constraints: [node.role == manager]}}",
    ])
    func settingWithAnEffectOnDockerGetsAWarning(keys: String) {
        let result = translate("services: {a: {image: x, \(keys)}}")
        #expect(result.translation.diagnostics.map(\.severity) == [.warning])
    }

    @Test func allProblemsAreReportedAtOnceWithTheirPositions() {
        let result = translate(
            """
            version: "3"
            services:
              web:
                build: {privileged: true}
                enviroment: [A=1]
                expose: [80]
                volumes:
                  - /var/run/docker.sock:/var/run/docker.sock
                  - {type: bind, source: ./missing.conf, target: /etc/a.conf, read_only: true}
                stop_grace_period: soon
              db:
                image: db
                deploy: {replicas: 2, colour: red}
                volumes: [data:/data]
                x-port: []
                imgae: db
            networks:
              back: {internal: true}
            """
        )
        let errors = [
            "compose.yaml:4:13: services.web.build.privileged: is not a supported key",
            "compose.yaml:5:5: services.web.enviroment: is not a supported key; did you mean \"environment\"?",
            "compose.yaml:8:9: services.web.volumes: nodes have no Docker socket",
            "compose.yaml:9:9: services.web.volumes: ./missing.conf does not exist",
            "compose.yaml:10:24: services.web.stop_grace_period: ",
            "compose.yaml:13:27: services.db.deploy.colour: is not a supported key",
            "compose.yaml:14:15: services.db.volumes: 2 replicas would write",
            "compose.yaml:16:5: services.db.imgae: is not a supported key; did you mean \"image\"?",
        ]
        #expect(result.messages(.error).elementsEqual(errors) { $0.hasPrefix($1) }, "\(result.messages(.error))")
        let warnings = ["did you mean \"x-ports\""]
        #expect(result.messages(.warning).elementsEqual(warnings) { $0.contains($1) }, "\(result.messages(.warning))")
        #expect(
            result.translation.diagnostics.filter { $0.severity == .ignored }.map(\.message) == [
                "version"
            ]
        )
    }

    @Test(arguments: [
        ("services: {a_b: {image: x}, a-b: {image: x}}", "same name"),
        ("services: {a: {build: {ssh: {'a=/key,b': c}}}}", "invalid name"),
        ("services: {a: {build: {network: 'ns:/proc/1/ns/net'}}}", "a build network"),
        ("services: {a: {image: x, volumes: ['a_b:/1', 'a-b:/2']}}", "the same volume"),
        ("services: {a: {image: x, secrets: [key]}}", "is not declared"),
        ("services: {a: {image: x, networks: [back]}}", "is not defined"),
        ("services: {a: {image: x, networks: [default], network_mode: host}}", "cannot be combined"),
        (
            "services: {a: {image: x}}\nnetworks: {default: {driver_opts: {com.docker.network.bridge.enable_icc: 'false'}}}",
            "its own network"
        ),
        ("services: {a: {image: x, uts: host}}", "own namespaces"),
        ("services: {a: {image: x, pid: 'container:b'}}", "use host"),
        ("services: {a: {image: x, network_mode: 'container:b'}}", "service:NAME"),
        ("services: {a: {image: x, volumes: [{type: bind, source: ./a, target: /a}]}}", "./a does not exist"),
    ])
    func rejectsFileThatWouldChangeMeaning(text: String, message: String) {
        #expect(
            translate(text).messages(.error).contains { $0.contains(message) },
            "\(translate(text).messages(.error))"
        )
    }

    @Test func theReferenceHasTheCurrentSupportTable() throws {
        let data = try Data(contentsOf: URL(filePath: Checkout.path("Docs/Reference/ComposeKeys.md")))
        let isCurrent = String(decoding: data, as: UTF8.self).hasSuffix(ComposeKey.table)
        #expect(isCurrent, "run: make reference; the page must end with:\n\(ComposeKey.table)")
    }
}
