import StellarTestKit
import Testing

/// Tests writable mounts of a project's files with nginx, which stores what it gets with PUT.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct ProjectMountTests {
    private static let configuration = """
        server { listen 80; root /www; dav_methods PUT; location = /version { return 200 one; } }
        """

    private func withProject(_ volumes: String, _ body: (StellarCluster.Node) async throws -> Void) async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("nginx", ShopImages().plainNginx())
            try await cluster.form()
            let node = cluster.nodes[0]
            try await node.inProject("mkdir uploads; echo old >uploads/old; echo '\(Self.configuration)' >site.conf")
            _ = try node.file(
                "site/compose.yaml",
                """
                services:
                  web:
                    image: \(image)
                    ports: [{published: 8080, target: 80, mode: ingress}]
                    x-machines: [node-1]
                    volumes: ["${PWD}/site.conf:/etc/nginx/conf.d/default.conf"\(volumes)]
                """
            )
            try await body(node)
        }
    }

    @Test func writesAreKeptAndEditsArrive() async throws {
        try await withProject(", ./uploads:/www") { node in
            try await node.inProject("seq 500000 >uploads/big; sctl deploy; get big | cmp - uploads/big")
            try await node.inProject("put new visitor; put old edited; sctl stop site; sctl start site")
            try await node.inProject("sctl volumes move site.dir-uploads --to node-0")
            try await node.inProject("echo small >uploads/big; echo mine >uploads/old; sed -i s/one/two/ site.conf")
            try await expectValue(node.inProject("! sctl deploy 2>&1")) { $0.contains("--untracked ./uploads=never") }
            try await node.inProject("git init -q; git add .")
            let refusal = try await node.inProject("! sctl deploy --verbose 2>&1")
            #expect(refusal.contains("./uploads/old has changed both") && !refusal.contains("big"), "\(refusal)")
            #expect(refusal.contains("./site.conf, add :ro") && !refusal.contains("./uploads, add :ro"), "\(refusal)")
            try await expectEqual(node.inProject("get version old"), "oneedited")
            try await node.inProject("sctl deploy --on-conflict keep")
            try await expectEqual(node.inProject("get version old new big"), "twoeditedvisitorsmall\n")

            let mixed =
                "put db rows; head -c 9 /dev/zero | tee uploads/db >uploads/log; git add .; ! sctl deploy --on-conflict keep 2>&1"
            try await expectValue(node.inProject(mixed)) { $0.contains("may be a database") }
            let inner =
                "sed s,uploads:/www,uploads/in:/www/in, compose.yaml >compose.in.yaml; ! sctl deploy -y -f compose.in.yaml 2>&1"
            try await expectValue(node.inProject(inner)) { $0.contains("sctl volumes export site.dir-uploads") }

            // Another copy of the project has no uploads.
            try await node.inProject("rm -rf .git uploads; sctl deploy; echo broken >site.conf; ! sctl deploy")
            try await expectEqual(node.inProject("get version old new big"), "twoeditedvisitorsmall\n")
        }
    }

    @Test func ignoredFilesCanBeSentOneByOneAndACloneNeedsNone() async throws {
        try await withProject(", ./uploads:/www, ./app.db:/www/app.db, ./src:/src:ro") { node in
            let setup = """
                mkdir -p src/__pycache__; touch src/a.py src/__pycache__/a.pyc; printf key >uploads/env; printf test >uploads/test
                printf '%s\\n' env test app.db __pycache__ >.gitignore; git init -q; git add .
                ! sctl deploy --untracked uploads=never 2>&1
                """
            try await expectValue(node.inProject(setup)) { $0.contains("./app.db does not exist; create it") }
            try await node.inProject(
                "printf rows >app.db; sctl deploy --untracked uploads=never --untracked uploads/env=once --untracked app.db=once"
            )
            try await expectEqual(node.inProject("git clean -qdfx; sctl deploy; get env app.db; ! get test"), "keyrows")
        }
    }

    @Test func largeReadOnlyContentReachesEveryNode() async throws {
        try await withProject(", ./dist:/www:ro, ./uploads/old:/www/in/old:ro") { node in
            let long = String(repeating: "long", count: 40)
            try await node.inProject(
                """
                sed -i 's/default.conf/&:ro/; s/x-machines.*/deploy: {replicas: 2}/' compose.yaml
                mkdir dist; printf one >dist/page; head -c 3M /dev/urandom >dist/\(long); ln -s \(long) dist/photo
                git init -q; git add dist; echo built >.gitignore; mkdir dist/built; printf js >dist/built/app
                sctl deploy; get photo | cmp - dist/photo
                """
            )
            try await expectEqual(node.inProject("sctl ps | grep -o 'node-.' | sort"), "node-0\nnode-1\n")
            try await expectValue(node.inProject("touch dist/page; sctl deploy --dry-run")) { !$0.contains("replace") }
            try await expectEqual(
                node.inProject("printf two >dist/page; sctl deploy; get page built/app in/old"),
                "twojsold\n"
            )
            try await expectValue(node.inProject("rm -r dist/built; ! sctl deploy 2>&1")) {
                $0.contains("from ./dist/built that this checkout lacks")
            }
            try await expectEqual(node.inProject("sctl images prune --yes >&2; sctl rollback site; get page"), "one")
            try await node.inProject("! sctl exec site.web -- touch /www/page && sctl rm site")
            try await expectValue(node.ctr("snapshots", "ls")) { !$0.contains("site.web") }
        }
    }

    @Test func unwrittenConfigurationUpdatesWithoutDowntime() async throws {
        try await withProject("") { node in
            try await expectValue(node.inProject("sctl deploy 2>&1")) {
                $0.contains("must stay on one node") && $0.contains("add :ro")
            }
            let answers = try await node.inProject(
                """
                (while test ! -e done; do get version || printf failed; echo; sleep 0.1; done | uniq) &
                trap 'touch done; wait' EXIT
                sed -i s/one/two/ site.conf; sctl deploy
                sed -i s/listen/listne/ site.conf; sctl deploy && exit 1
                sed -i 's/listne/listen/; s/two/three/' site.conf; sed -i s/default.conf/default.conf:ro/ compose.yaml
                sctl deploy
                """
            )
            #expect(Set(answers.split(separator: "\n")).union(["one"]) == ["one", "two", "three"])
        }
    }
}

extension StellarCluster.Node {
    /// Writes the compose file of the project `site`.
    func writeCompose(_ text: String) async throws { try await inProject("cat >compose.yaml <<'END'\n\(text)\nEND") }

    /// Runs a script in the project `site`, and returns its output. `get NAME...` and `put NAME TEXT` call port 8080.
    @discardableResult
    func inProject(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) async throws -> String {
        let result = try await asUser(
            """
            mkdir -p site; cd site; export STELLAR_ADDR=\(socket) DOCKER_HOST=\(dockerHost)
            PATH=\(NewestPrograms.directory ?? "")/usr/bin:$PATH
            get() { for name; do curl -fsS -m 30 http://\(address):8080/$name || return; done; }
            put() { curl -fsS -m 30 -X PUT -d $2 http://\(address):8080/$1; }
            \(script)
            """
        )
        try #require(result.status == 0, "\(script): \(result)", sourceLocation: sourceLocation)
        return result.output
    }
}
