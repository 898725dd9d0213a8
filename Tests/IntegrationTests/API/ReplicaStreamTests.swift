import StellarAPI
import StellarTestKit
import SwiftProtobuf
import Testing

/// Tests logs, exec, copying and port forwarding for running containers, from any node.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct ReplicaStreamTests {
    @Test func logsExecAndPortForwardingWorkAcrossNodes() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            // `sctl run` must not need a default command.
            let image = try await cluster.push("busybox", .busybox(command: []))
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            let script = "echo one; echo two >&2; sleep 0.3; printf 'three\\\\n'; exec httpd -f -p 8080 -h /etc"
            let app = shellApp("talk", image, script, #", "replicas": 2"#)
            try await first.sctl("apps", "create", "-f", first.file("talk.json", app))
            let places = try await cluster.runs("talk", 2)
            #expect(Set(places.map(\.node.name)).count == 2)
            try await logs(first, second, places.map(\.id))
            try await commands(first, second, places.map(\.id))
            let there = try #require(places.first { $0.node === second }?.id)
            try await connections(first, there)
            try await copies(first, there)
            try await ownContainers(first, second, image)
            var wrapped = try await ImageBuilder.busybox(command: ["sleep", "1000"])
            wrapped.entrypoint = ["env", "VIA=image"]
            try await project(first, image: cluster.push("wrapped", wrapped))

            let events = try await second.sctl("events", "talk").split(separator: "\n").map(String.init)
            #expect(events.first?.hasSuffix("node-0  talk received command: deploy") == true, "\(events)")
            for (id, node) in places {
                #expect(events.contains { $0.contains("\(node.name)  \(id) is running at 172.16.") }, "\(events)")
            }

            try await expectStatus(second.run("events", "nope"), 4)

            // Events also cover changes to resources other than apps.
            try await first.sctl("nameserver", "create", "printer.internal", "10.0.1.9")
            try await cluster.settle()
            let all = try await second.sctl("events")
            #expect(all.contains("node-0  cluster created DNS record printer.internal "), "\(all)")
            try await expectEqual(
                second.sctl("events", "--app", "talk").split(separator: "\n").map(String.init),
                events
            )

            let top = try await first.sctl("top", "talk").split(separator: "\n").dropFirst()
            #expect(Set(top.compactMap { $0.split(separator: " ").first.map(String.init) }) == Set(places.map(\.id)))

            // A service's history includes its removed replicas, but its tail does not.
            try await second.sctl("scale", "talk.main=1")
            try await cluster.settle()
            try await eventually("the tail has only the remaining replica") {
                try await first.sctl("logs", "-n", "1", "talk") == "talk.main.0 | three\n"
            }
            try await expectValue(first.sctl("logs", "talk")) { $0.contains("talk.main.1 | three") }

            // Logs remain available for a while after the app is deleted.
            try await second.sctl("apps", "delete", "talk")
            try await expectValue(first.sctl("logs", there)) { $0.contains("three") }
        }
    }

    private typealias Node = StellarCluster.Node

    private func logs(_ first: Node, _ second: Node, _ ids: [String]) async throws {
        for node in [first, second] {
            try await eventually("the logs of both replicas", within: .seconds(30), every: .milliseconds(100)) {
                let lines = try await node.sctl("logs", "talk").split(separator: "\n").map(String.init)
                let wanted = ids.flatMap { id in ["one", "two", "three"].map { "\(id) | \($0)" } }
                return lines.sorted() == wanted.sorted()
            }
        }
        try await expectEqual(first.sctl("logs", "-n", "1", ids[0], ids[1]).split(separator: "\n").count, 2)
        try await expectEqual(first.sctl("logs", "--grep", "^t.o$", ids[1]), "two\n")
        for node in [first, second] {
            try await expectEqual(node.sctl("logs", "--grep", "(?i)THREE", ids[1]), "three\n")
            try await expectEqual(node.sctl("logs", "--grep", "one|three", "-n1", "--no-log-prefix", "talk"), "three\n")
        }
        try await expectEqual(first.sctl("logs", "--until", "2020-01-01", "talk"), "")
        let json = try await second.sctl("-o", "json", "logs", "-n", "1", ids[0])
        #expect(json.contains(#""text":"three""#) && json.contains(#""stream":"stdout""#), "\(json)")
        let unknown = try await first.run("logs", "nothing")
        #expect(unknown.status == 4 && unknown.errors.contains("nothing not found"), "\(unknown)")
    }

    private func commands(_ first: Node, _ second: Node, _ ids: [String]) async throws {
        for node in [first, second] {
            for id in ids {
                try await expectEqual(node.sctl("exec", id, "--", "hostname"), "\(id)\n")
            }
        }
        let failed = try await first.run(
            "exec",
            "-e",
            "CODE=7",
            "-w",
            "/tmp",
            ids[1],
            "--",
            "sh",
            "-c",
            "pwd; exit $CODE"
        )
        #expect(failed.status == 7 && failed.output == "/tmp\n", "\(failed)")
        let missing = try await second.run("exec", ids[0], "no-such-program")
        #expect(missing.status == 127 && missing.errors.contains("no-such-program"), "\(missing)")
        try await expectStatus(second.run("exec", ids[0], "/tmp"), 126)
        // Pipe input through a process on another node and back.
        for id in ids {
            let command =
                "head -c 3000000 /dev/urandom > \(first.directory)/in; \(first.client) exec \(id) -- cat "
                + "< \(first.directory)/in | cmp - \(first.directory)/in && echo same"
            try await expectEqual(ChildProcess.check("bash", ["-c", command]), "same\n")
            // The process reads only part of its input.
            let some = "\(first.client) exec -i \(id) -- head -c 10 < \(first.directory)/in | wc -c"
            try await expectEqual(ChildProcess.check("bash", ["-c", some]), "10\n")
        }
        // Use `script` to allocate a terminal.
        let shell =
            "echo 'stty size; tty; exit 3' | TERM=xterm script -qec 'stty cols 97 rows 31; \(first.client) exec \(ids[1]) -- sh' /dev/null"
        let terminal = try await ChildProcess.run("bash", ["-c", shell])
        #expect(
            terminal.status == 3 && terminal.output.contains("31 97") && terminal.output.contains("/dev/pts/"),
            "\(terminal)"
        )
        for node in [first, second] {
            for id in ids where try await node.running().contains(id) {
                let left = try await node.exec(id, "sh", "-c", "ps | grep -c 'cat$\\|sh$'")
                #expect(Int(left.output.filter(\.isNumber)) ?? 0 <= 1, "\(left)")
            }
        }
    }

    /// Uses Compose's short names and flags in a subdirectory of a project.
    private func project(_ node: Node, image: String) async throws {
        let script = #"""
            mkdir -p "$0/sub" && cd "$0/sub"
            common="image: '$2', stop_signal: SIGKILL, healthcheck: {test: 'true', interval: 1s}"
            echo "services:
              web: {$common, depends_on: [my_db], environment: ['KEY=\${KEY:?}']}
              my_db: {$common, entrypoint: [env, VIA=file], command: sleep 1000, volumes: ['data:/data']}
            volumes: {data: {}}" > ../compose.yaml
            KEY=1 $1 deploy >&2
            $1 ps -q
            echo dump | $1 exec -T --index 1 my_db tee /data/file
            mkfifo idle && $1 exec web true <> idle
            $1 exec web cat <&-
            $1 cp my_db:/data/file . && cat file
            $1 volumes list -o name data
            KEY=2 $1 run web sh -c 'test $KEY = 1'
            KEY=1 $1 run --rm --no-deps web sh -c 'echo $VIA'
            KEY=2 $1 run my_db sh -c 'echo $VIA'
            KEY=2 $1 run -e KEY --entrypoint 'sh -c' web 'echo ${VIA-none}'
            $1 logs --tail all --no-color
            $1 logs wbe 2>&1 | grep -q 'services: my_db, web'
            $1 stop 2>&1 | grep -o 'would stop habits on'
            $1 stop my_db web && $1 ps -q --status running
            $1 start web my_db && (cd / && $1 -p habits ps --services --status running)
            echo y | TERM=xterm script -qec "$1 rm" /dev/null | grep -o 'Remove habits on\|habits deleted'
            $1 volumes prune 2>&1 | grep -o 'only habits'
            """#
        let output = try await ChildProcess.check(
            "bash",
            ["-ec", script, "\(node.directory)/habits", node.client, image]
        )
        let expected = [
            "habits.my-db.0", "habits.web.0", "dump", "dump", "habits.data", "image", "file", "none",
            "would stop habits on", "my-db", "web", "Remove habits on", "habits deleted", "only habits",
        ]
        #expect(output.split(separator: "\n").map(String.init) == expected)
    }

    /// Copies files and directories to a container on the other node and back. Their names contain shell
    /// metacharacters.
    private func copies(_ node: Node, _ id: String) async throws {
        let folder = "\(node.directory)/copies"
        let script = #"""
            set -e
            mkdir -p "$0/a b/deep" && cd "$0" && head -c 700000 /dev/urandom > "a b/it's \$(id).bin"
            echo text > "a b/deep/-n"
            $1 cp "a b" $2:/tmp/new
            $1 exec $2 -- ls /tmp/new
            $1 cp "./a b/deep/-n" $2:/tmp/new
            $1 cp $2:/tmp/new back && diff -r "a b/deep" back/deep && cmp "a b/it's \$(id).bin" "back/it's \$(id).bin"
            $1 cp $2:/tmp/new/-n back/deep && $1 cp $2:/etc/passwd ./users && grep -c ^root: users
            { $1 cp $2:/nowhere here 2> errors; [ $? = 4 ]; } && ! [ -e here ] && grep -c nowhere errors && ls
            """#
        let result = try await ChildProcess.check("bash", ["-c", script, folder, node.client, id])
        #expect(result == "deep\nit's $(id).bin\n1\n1\na b\nback\nerrors\nusers\n", "\(result)")
    }

    /// Runs commands in one-off containers, which must be removed afterwards.
    private func ownContainers(_ first: Node, _ second: Node, _ image: String) async throws {
        let failed = try await first.run("run", image, "--", "sh", "-c", "hostname; exit 5")
        #expect(failed.status == 5 && failed.output.contains(/^run-[0-9a-f]+\.busybox\./), "\(failed)")
        try await expectStatus(first.run("run", image, "no-such-program"), 127)
        let like = try await second.run(
            "run",
            "-e",
            "A=b",
            "talk.main",
            "--",
            "sh",
            "-c",
            "echo $A; wget -q -O - http://main:8080/passwd | grep -c ^root:"
        )
        #expect(like.status == 0 && like.output == "b\n1\n", "\(like)")
        // Forward a local port to a container on the other node.
        let served =
            "\(first.client) run -p 0:8000 --node \(second.name) \(image) -- httpd -f -p 8000 -h /etc 2> \(first.directory)/run & "
            + "trap \"kill $!\" EXIT; until grep -q forwards \(first.directory)/run; do sleep 0.1; done; "
            + "port=$(sed -n 's/localhost:\\([0-9]*\\) .*/\\1/p' \(first.directory)/run); "
            + "until curl -sf --max-time 20 http://127.0.0.1:$port/passwd; do sleep 0.1; done | grep -c ^root:"
        try await expectEqual(ChildProcess.check("bash", ["-c", served]), "1\n")
        let gone = "timeout -s KILL 3 \(second.client) run \(image) -- sleep 1000; true"
        try await ChildProcess.check("bash", ["-c", gone])
        for node in [first, second] {
            try await eventually("\(node.name) has no others") {
                try await node.running().allSatisfy { $0.hasPrefix("talk.main.") }
            }
        }
    }

    private func connections(_ node: Node, _ id: String) async throws {
        let command =
            "\(node.client) forward \(id) 0:8080 > \(node.directory)/port & trap \"kill $!\" EXIT; "
            + "until grep -q forwards \(node.directory)/port; do sleep 0.1; done; "
            + "port=$(sed 's/localhost:\\([0-9]*\\) .*/\\1/' \(node.directory)/port); "
            + "for i in 1 2 3; do curl -s --max-time 20 http://127.0.0.1:$port/passwd | grep -c ^root:; done"
        try await expectEqual(ChildProcess.check("bash", ["-c", command]), "1\n1\n1\n")
    }
}

extension StellarCluster.Node {
    /// The shell command that runs `sctl` against this node.
    var client: String { "\(BuiltProduct.path("sctl")) --addr \(socket)" }
}
