import StellarCompose
import StellarCore
import Testing

/// A valid project. Each one is compared with its expected result, and with the output of Docker Compose.
struct LoaderFixture: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// The files, relative to the working directory.
    var files: [String: String]
    var environment: [String: String] = [:]
    var paths: [String] = []
    var envFiles: [String] = []
    var profiles: [String] = []
    /// The loaded document, as YAML.
    var expected = ""
    var projectDirectory: String?
    /// The target of each symbolic link.
    var links: [String: String] = [:]

    var listing: String {
        "\(environment) -f \(paths) --env-file \(envFiles) --profile \(profiles) \(projectDirectory ?? "") \(links)\n"
            + files.sorted { $0.key < $1.key }.map { "# \($0)\n\($1)\n" }.joined()
    }

    func load(in directory: String, from files: any ProjectFiles) -> ComposeModel {
        var loader = ComposeLoader(workingDirectory: directory, environment: variables, files: files)
        loader.paths = paths
        loader.envFiles = envFiles
        loader.profiles = profiles
        return loader.load()
    }

    /// Loads the project from memory.
    func load() -> ComposeModel {
        let contents = Dictionary(uniqueKeysWithValues: files.map { ("/srv/shop/" + $0, $1) })
        return load(in: "/srv/shop", from: MemoryFiles(contents: contents))
    }

    var variables: [String: String] { environment.merging(["HOME": "/home/user"]) { own, _ in own } }

    static let all = [
        interpolation, envFileSyntax, shortSyntaxes, overrides, options, extendsAndInclude, includedVariables,
        pathSeparator,
    ]

    static let interpolation = LoaderFixture(
        testDescription: "interpolation",
        files: [
            ".env": "A=file\nB=file\nE=\nC=${A}-${B}\n",
            "compose.yaml": #"""
            name: My.${B}
            x-p: &p {P: p, SAME: p}
            x-q: &q {Q: q, SAME: q}
            services:
              web:
                image: x
                labels: {$A: $A, empty: }
                environment:
                  <<: [*p, *q]
                  PLAIN: $A ${B} $C ${COMPOSE_PROJECT_NAME}
                  DEFAULT: ${E:-d},${E-d},${U-d},${U:-${V:-$A}}!
                  REPLACEMENT: ${E:+r},${E+r},${U+r},${A:+$B}
                  REQUIRED: ${A:?no},${E?no}
                  LITERAL: $$A $1 $ $${A} a$
                  BRACES: '${U:-{"a":{"b":1}}} }'
                  WORD: yes
                  FLAG: True
                  NUMBER: 8080
                  TIME: 22:22
                  A:
                  U: ~
            """#,
        ],
        environment: ["A": "shell"],
        expected: #"""
            name: My.file
            x-p: {P: p, SAME: p}
            x-q: {Q: q, SAME: q}
            services:
              web:
                image: x
                labels: {$A: shell, empty: ""}
                environment:
                  {P: p, Q: q, SAME: p, PLAIN: shell file shell-file myfile, DEFAULT: "d,,d,shell!", REPLACEMENT: ",r,,file",
                  REQUIRED: "shell,", LITERAL: "$A $1 $ ${A} a$", BRACES: '{"a":{"b":1}} }', WORD: "yes", FLAG: "true",
                  NUMBER: "8080", TIME: "22:22", A: shell}
            """#
    )

    static let envFileSyntax = LoaderFixture(
        testDescription: "env_file",
        files: [
            "a.env": #"""
            # A comment
            COMMENT=a # b
            HASH=a#c
            export EXPORTED = v
            COLON: v
            DOUBLE="$HASH \"q\" \$HASH\n
            line" # comment
            SINGLE='$HASH \n'
            BCRYPT=$2y$10$abc
            HIDDEN=file
            LATER=a
            OWN=file
            INHERITED
            MISSING

            """#,
            "b.env": "LATER=b\r\nCOPY=${COLON}${OWN}\r\n",
            "raw.env": "RAW=\"$HASH\" # c\n",
            "compose.yaml": """
            services:
              web:
                image: x
                environment: [HIDDEN, OWN=a=b, EMPTY=]
                env_file: [a.env, ./b.env, {path: raw.env, format: raw}, {path: none.env, required: false}]
            """,
        ],
        environment: ["INHERITED": "shell"],
        expected: #"""
            services:
              web:
                image: x
                environment:
                  {COMMENT: a, HASH: a#c, EXPORTED: v, COLON: v, DOUBLE: "a#c \"q\" $HASH\n\nline", SINGLE: '$HASH \n',
                  BCRYPT: $2y$10, LATER: b, OWN: a=b, INHERITED: shell, COPY: va=b, RAW: '"$HASH" # c', EMPTY: ""}
            """#
    )

    static let shortSyntaxes = LoaderFixture(
        testDescription: "short syntaxes",
        files: [
            "compose.yaml": #"""
            services:
              web:
                build: ./app/
                command: sh -c 'echo "a  b" && ls' "" c\ d "e\"f" $$(a b) é;
                entrypoint: ""
                restart: no
                healthcheck: {test: curl x}
                ports: [80, "8080:80/udp", "127.0.0.1::81", "[::1]:82:82", "90-91:70-71", {target: "83", published: 84}]
                volumes: [/anonymous, "data:/data/:nocopy", "./a/../b:/b:ro,z,rshared", "~/c:/c", "..:/up", ".:/here"]
                links: ["db:database"]
                networks: [front]
                secrets: [key, {source: key, target: other}]
                configs: [site]
                sysctls: [net.core.somaxconn=1024]
                extra_hosts: ["a:10.0.0.1", "b=[::1]"]
                devices: [/dev/a, "/dev/b:/dev/c:r"]
                tmpfs: /run
                dns: 1.1.1.1
                expose: [3000]
              db:
                image: x
                depends_on: [cache]
                extra_hosts: {c: 10.0.0.2}
              cache: {image: x}
            volumes: {data: }
            networks: {front: }
            secrets: {key: {file: keys/key.pem}}
            configs: {site: {file: /etc/site}}
            """#
        ],
        expected: #"""
            services:
              web:
                build: {context: ./app}
                command: [sh, -c, 'echo "a  b" && ls', "", c d, e"f, $(a b), é]
                entrypoint: []
                restart: "no"
                healthcheck: {test: [CMD-SHELL, curl x]}
                ports:
                  - {target: 80, protocol: tcp}
                  - {target: 80, published: "8080", protocol: udp}
                  - {target: 81, host_ip: 127.0.0.1, protocol: tcp}
                  - {target: 82, published: "82", host_ip: "::1", protocol: tcp}
                  - {target: 70-71, published: 90-91, protocol: tcp}
                  - {target: 83, published: "84", protocol: tcp}
                volumes:
                  - {type: volume, target: /anonymous}
                  - {type: volume, source: data, target: /data, volume: {nocopy: true}}
                  - {type: bind, source: ./b, target: /b, read_only: true,
                    bind: {create_host_path: true, selinux: z, propagation: rshared}}
                  - {type: bind, source: /home/user/c, target: /c, bind: {create_host_path: true}}
                  - {type: bind, source: ../, target: /up, bind: {create_host_path: true}}
                  - {type: bind, source: ./, target: /here, bind: {create_host_path: true}}
                links: ["db:database"]
                depends_on: {db: {condition: service_started, required: true}}
                networks: {front: }
                secrets: [{source: key, target: /run/secrets/key}, {source: key, target: /run/secrets/other}]
                configs: [{source: site, target: /site}]
                sysctls: {net.core.somaxconn: "1024"}
                extra_hosts: [a=10.0.0.1, "b=::1"]
                devices: ["/dev/a:/dev/a:rwm", "/dev/b:/dev/c:r"]
                tmpfs: [/run]
                dns: [1.1.1.1]
                expose: ["3000"]
              db:
                image: x
                depends_on: {cache: {condition: service_started, required: true}}
                extra_hosts: [c=10.0.0.2]
              cache: {image: x}
            volumes: {data: {}}
            networks: {front: {}}
            secrets: {key: {file: ./keys/key.pem}}
            configs: {site: {file: /etc/site}}
            """#
    )

    static let overrides = LoaderFixture(
        testDescription: "override file and documents",
        files: [
            "docker-compose.yml": """
            services:
              web:
                image: old
                command: [a, b]
                environment: {KEPT: 1, CHANGED: 1, RESET: 1}
                ports: [80]
                volumes: [/a:/data, /b:/b]
                cap_add: [CHOWN]
                dns: [1.1.1.1]
                user: root
              gone: {image: x}
            ---
            services: {web: {image: new}}
            """,
            "docker-compose.override.yml": """
            services:
              web:
                command: c
                environment: {CHANGED: 2, RESET: !reset null}
                ports: [80, "0.0.0.0::81", 81]
                volumes: [{type: tmpfs, target: /data}]
                cap_add: [CHOWN, KILL]
                dns: !override [8.8.8.8]
                user: !reset
              gone: !reset null
            """,
        ],
        expected: """
            services:
              web:
                image: new
                command: [c]
                environment: {KEPT: "1", CHANGED: "2"}
                ports: [{target: 80, protocol: tcp}, {target: 81, protocol: tcp}]
                volumes: [{type: tmpfs, target: /data}, {type: bind, source: /b, target: /b, bind: {create_host_path: true}}]
                cap_add: [CHOWN, KILL]
                dns: [8.8.8.8]
            """
    )

    static let options = LoaderFixture(
        testDescription: "-f, --env-file and --profile",
        files: [
            "sub/.env": "UNUSED=x",
            "one.env": "TAG=1\nNAME=a",
            "two.env": "TAG=2",
            "sub/web.env": "A=1",
            "sub/base.yaml": """
            services:
              web: {image: "$NAME:$TAG${UNUSED-}", depends_on: {off: {condition: service_started, required: false}}}
              debug: {image: x, profiles: [debug, other]}
              off: {image: x, profiles: [other], env_file: missing.env}
            """,
            "sub/compose.override.yaml": "services: {unused: {image: x}}",
            "more.yaml": "services: {web: {env_file: web.env}}",
        ],
        paths: ["sub/base.yaml", "more.yaml"],
        envFiles: ["one.env", "two.env"],
        profiles: ["debug"],
        expected: #"services: {web: {image: "a:2", environment: {A: "1"}}, debug: {image: x}}"#
    )

    static let includedVariables = LoaderFixture(
        testDescription: "the variables of an included project",
        files: [
            "compose.yaml": "include: [db/compose.yaml]\nservices: {web: {image: x, environment: [TOKEN, SHARED]}}",
            ".env": "SHARED=top",
            "db/.env": "TOKEN=abc\nSHARED=db",
            "db/compose.yaml": "services: {db: {image: x, environment: [TOKEN, SHARED, UNSET]}}",
        ],
        expected: """
            services:
              web: {image: x, environment: {SHARED: top}}
              db: {image: x, environment: {TOKEN: abc, SHARED: top}}
            """
    )

    static let pathSeparator = LoaderFixture(
        testDescription: "COMPOSE_PATH_SEPARATOR",
        files: [
            ".env": "COMPOSE_PATH_SEPARATOR=;\nCOMPOSE_FILE=first.yaml;second.yaml",
            "first.yaml": "services: {web: {image: x}}",
            "second.yaml": "services: {web: {user: app}}",
        ],
        expected: "services: {web: {image: x, user: app}}"
    )

    static let extendsAndInclude = LoaderFixture(
        testDescription: "extends and include",
        files: [
            "compose.yaml": """
            include: [db/compose.yaml]
            services:
              web: {extends: {file: lib/common.yaml, service: app}, environment: [B=web]}
              worker: {extends: web, command: work, user: !reset null}
            """,
            "lib/common.yaml": """
            services:
              base: {image: x, user: app, env_file: base.env}
              app: {extends: {service: base}, environment: [B=app]}
            """,
            "lib/base.env": "A=base",
            "db/.env": "TAG=17",
            "db/compose.yaml":
                "services: {db: {image: 'postgres:$TAG', build: {target: t}, volumes: ['./init:/init']}}",
        ],
        expected: """
            services:
              web: {image: x, user: app, environment: {A: base, B: web}}
              worker: {image: x, command: [work], environment: {A: base, B: web}}
              db: {image: "postgres:17", build: {target: t, context: ./db},
                volumes: [{type: bind, source: ./db/init, target: /init, bind: {create_host_path: true}}]}
            """
    )
}

extension JSONNode {
    /// The scalars and empty collections under this node, by their paths, such as `services/web/ports/0/target`.
    func leaves(under path: [String] = []) -> [[String]: Value] {
        let children: [(String, JSONNode)] =
            switch value {
            case .object(let members): members.map { ($0.name, $0.node) }
            case .array(let elements): elements.enumerated().map { ("\($0)", $1) }
            default: []
            }
        guard !children.isEmpty else { return [path: value] }
        return children.reduce(into: [:]) { $0.merge($1.1.leaves(under: path + [$1.0])) { first, _ in first } }
    }
}

/// One line for each path at which two sets of leaves differ.
func differences<Value: Equatable>(actual: [[String]: Value], expected: [[String]: Value]) -> [String] {
    func shown(_ value: Value?) -> String { value.map { "\($0)" } ?? "nothing" }
    return Set(actual.keys).union(expected.keys).filter { actual[$0] != expected[$0] }
        .map { "\($0.joined(separator: "/")): \(shown(actual[$0])) instead of \(shown(expected[$0]))" }.sorted()
}
