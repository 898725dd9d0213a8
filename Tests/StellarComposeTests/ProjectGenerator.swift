import SeededRandom

/// Makes a project that combines the features of the loader at random. Most of them are valid.
struct ProjectGenerator {
    /// Some ways to write each key of a service.
    private static let forms: KeyValuePairs<String, [String]> = [
        "image": ["nginx", "'nginx:${TAG:-1}'", "'r.test/${COMPOSE_PROJECT_NAME}'"],
        "command": ["a 'b c'", "[d, '$A']", "''", "[]"],
        "entrypoint": ["/e f", "[g]", "[]"],
        "environment": ["[A, B=list, 'C=$B', UNSET]", "{A: map, D: 1, E: ~, F: true}", "{B: '${A:+x}${U-$$}'}"],
        "env_file": ["one.env", "[./two.env, one.env]", "[{path: none.env, required: false}, linked.env]"],
        "labels": ["[a=1, b]", "{a: '$A', c: 2}"],
        "ports": [
            "[80]", "['8080:80', '53:53/udp']", "['127.0.0.1:${PORT:-90}:80']", "[{target: 80, published: '8080'}]",
            "['70-71:60-61']",
        ],
        "volumes": [
            "[/data]", "['data:/data:ro', './a:/a']", "['../up:/a', '~/b:/b:z']", "['./shortcut:/c']",
            "[{type: tmpfs, target: /a, tmpfs: {size: 1m}}]", "[{type: bind, source: ./d, target: /d}]",
        ],
        "networks": [
            "[front]", "[front, default]", "{front: {aliases: [w]}}", "{default: {aliases: [v], priority: 2}}",
        ],
        "depends_on": [
            "[db]", "{db: {condition: service_healthy}}", "{db: {condition: service_started, restart: true}}",
        ],
        "links": ["[db]", "['db:database']"],
        "build": [
            "./app", "{context: ., target: t}", "{args: [A, X=1], dockerfile: Other}", "{args: {X: 2, Y: '$B'}}",
            "{context: ../x, cache_from: [a], shm_size: 1m, ulimits: {nofile: 10}}",
        ],
        "healthcheck": [
            "{test: ok}", "{test: [CMD, b], retries: 2}", "{interval: 90s, timeout: '${WAIT:-1s}'}", "{disable: true}",
        ],
        "deploy": [
            "{replicas: '${N:-2}'}", "{resources: {limits: {memory: 64M, cpus: '0.5'}}}",
            "{labels: [k=v], update_config: {delay: 1m}, placement: {constraints: [a==b]}}",
        ],
        "secrets": ["[key]", "[{source: key, target: other, mode: 0440}]"],
        "configs": ["[site]", "[{source: site, target: /etc/site, uid: '5'}]"],
        "cap_add": ["[KILL]", "[CHOWN, KILL]"],
        "dns": ["1.1.1.1", "[8.8.8.8, 1.1.1.1]"],
        "tmpfs": ["/run", "[/tmp]"],
        "expose": ["[80]", "['80', '90']"],
        "extra_hosts": ["['a:10.0.0.1']", "{b: 10.0.0.2}", "['c=::1']"],
        "sysctls": ["[a.b=1]", "{a.b: 2, c.d: 3}"],
        "ulimits": ["{nproc: 10}", "{nofile: {soft: 1, hard: 2}}"],
        "logging": ["{driver: local}", "{options: {max-size: 1m}}", "{driver: json-file, options: {max-file: '2'}}"],
        "devices": ["[/dev/a]", "['/dev/b:/dev/a:r']"],
        "restart": ["always", "'no'", "'on-failure:3'"],
        "init": ["true", "'${FLAG:-false}'"],
        "user": ["app", "'${UID:-33}:1'"],
        "stop_grace_period": ["1m30s", "100s"],
        "shm_size": ["1gb", "1024"],
        // Stellar cannot run these.
        "cpuset": ["'0-1'"],
        "post_start": ["[{command: a b, environment: [A=1]}]"],
        "blkio_config": ["{weight: 10}"],
        "develop": ["{watch: [{path: ./src, action: rebuild}]}"],
    ]

    private static let resources = """
        volumes: {data: {labels: [a=b]}, unused: }
        networks: {front: {internal: true}}
        secrets: {key: {file: ./key.txt}}
        configs: {site: {content: '$A'}}

        """

    private let seed: UInt64
    private var random: SplitMix64

    init(seed: UInt64) {
        self.seed = seed
        random = SplitMix64(seed: seed)
    }

    mutating func project() -> LoaderFixture {
        var fixture = LoaderFixture(testDescription: "seed \(seed)", files: [:])
        for directory in ["", "lib/", "sub/", "sub/inner/"] {
            fixture.files["\(directory)one.env"] = "FROM=\(directory)\nB=one-$A"
            fixture.files["\(directory)two.env"] = "B=two\nA\n"
            fixture.links["\(directory)linked.env"] = "one.env"
            fixture.links["\(directory)shortcut"] = ".."
        }
        fixture.files["lib/common.yaml"] =
            "services:\n  root: {\(keys())}\n  base: {\(some(["extends: root"]))\(keys())}\n"
        fixture.files["sub/compose.yaml"] =
            "services:\n  part: {\(some(["extends: {file: ../lib/common.yaml, service: base}"]))\(keys(withImage: true))}\n"
        fixture.files["sub/more.yaml"] = "services:\n  part: {\(keys(isOverride: true))}\n"
        fixture.files["sub/.env"] = "TAG=sub\nA=sub\nPORT=91"
        fixture.files["compose.yaml"] = mainFile()
        let override = "services:\n  web: {\(keys(isOverride: true))}\n  worker: {\(keys(isOverride: true))}\n"
        fixture.files[pick(["compose.override.yaml", "extra.yaml", "extra.yaml"])] = override
        chooseOptions(of: &fixture)
        return fixture
    }

    private mutating func mainFile() -> String {
        let include = pick([
            "", "include: [sub/compose.yaml]", "include: [{path: [sub/compose.yaml, sub/more.yaml]}]",
            "include: [{path: sub/compose.yaml, env_file: two.env}]",
            "include: [{path: sub/compose.yaml, project_directory: sub/inner}]",
        ])
        let bases = ["<<: *shared", "extends: {file: lib/common.yaml, service: base}"]
        return """
            \(pick(["", "name: shop", "name: '${A:-x}-app'"]))
            \(include)
            x-shared: &shared {\(keys())}
            services:
              db: {image: postgres}
              web: {\(some(bases))\(keys(withImage: true))}
              worker: {\(some([pick(["<<: *shared", "extends: web", "extends: {service: web}"])]))\(keys(withImage: true))}
              tool: {profiles: \(pick(["[a]", "[a, b]", "[b]"])), \(keys(withImage: true))}
            \(Self.resources)
            """
    }

    private mutating func chooseOptions(of fixture: inout LoaderFixture) {
        var variables = [
            "A=file", "B=$A-b", "TAG=2", "N=3", "FLAG=true", "COMPOSE_PROFILES=a", "COMPOSE_PROJECT_NAME=named",
        ]
        .filter { _ in chance(3) }
        for (name, value) in [
            ("A", "shell"), ("WAIT", "5s"), ("COMPOSE_PROFILES", "b,c"), ("COMPOSE_PROJECT_NAME", "own"),
        ]
        where chance(4) {
            fixture.environment[name] = value
        }
        if fixture.files["extra.yaml"] != nil {
            switch pick(Array(0...3)) {
            case 0: fixture.paths = ["compose.yaml", "extra.yaml"]
            case 1: variables.append("COMPOSE_FILE=compose.yaml:extra.yaml")
            case 2:
                fixture.environment.merge(["COMPOSE_FILE": "compose.yaml,extra.yaml", "COMPOSE_PATH_SEPARATOR": ","]) {
                    $1
                }
            default:
                fixture.links["sub/inner/main.yaml"] = "../../compose.yaml"
                (fixture.paths, fixture.projectDirectory) = (["sub/inner/main.yaml", "extra.yaml"], ".")
            }
        }
        fixture.files[".env"] = variables.joined(separator: "\n")
        fixture.files["other.env"] = "TAG=other\nCOMPOSE_PROFILES=b"
        switch pick(Array(0...7)) {
        case 0: fixture.envFiles = [".env", "other.env"]
        case 1: fixture.environment["COMPOSE_ENV_FILES"] = "other.env,.env"
        case 2: fixture.environment["COMPOSE_DISABLE_ENV_FILE"] = "1"
        case 3: fixture.profiles = [pick(["a", "*"])]
        default: break
        }
    }

    private mutating func keys(withImage: Bool = false, isOverride: Bool = false) -> String {
        Self.forms.compactMap { key, forms in
            guard withImage && key == "image" || chance(5) else { return nil }
            guard isOverride, key != "image", chance(4) else { return "\(key): \(pick(forms))" }
            return chance(2) ? "\(key): !reset null" : "\(key): !override \(pick(forms))"
        }
        .joined(separator: ", ")
    }

    /// Some of these entries, each followed by a comma.
    private mutating func some(_ entries: [String]) -> String {
        entries.filter { _ in chance(2) }.map { "\($0), " }.joined()
    }

    private mutating func chance(_ oneIn: UInt64) -> Bool { random.next() % oneIn == 0 }

    private mutating func pick<Value>(_ values: [Value]) -> Value { values[Int(random.next() % UInt64(values.count))] }
}
