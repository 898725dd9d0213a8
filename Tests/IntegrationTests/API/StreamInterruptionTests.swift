import StellarTestKit
import Testing

/// Signals, slow readers and sleeping laptops in the middle of a stream.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct StreamInterruptionTests {
    /// Runs a script in which `$sctl` is the client, and `has TEXT FILE` waits until FILE contains TEXT.
    private typealias Shell = (String) async throws -> String

    @Test func streamsHandleSignalsSlowReadersAndInterruptions() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let script = "httpd -p 80 -h /data; i=0; while :; do echo $((i += 1)); usleep 100000; done"
            let app = shellApp("talk", image, script, #", "volumes": ["data:/data"]"#)
            try await host.sctl("apps", "create", "-f", host.file("talk.json", app))
            // An export would store zeros as a hole.
            try await host.sctl("exec", "talk", "--", "sh", "-c", "head -c 20000000 /dev/urandom > /data/big")
            // With job control (-m), a command in the background does not ignore Ctrl-C.
            let start = """
                set -m; cd $(mktemp -d -p \(host.directory)); trap 'kill -9 $(jobs -p) 2> /dev/null' EXIT
                export sctl='\(BuiltProduct.path("sctl")) --addr unix://\(host.stateDirectory)/stellar.sock'
                has() { until grep -qs "$1" "$2"; do sleep 0.1; done; }
                """
            let shell: Shell = {
                try await ChildProcess.run("timeout", ["240", "bash", "-c", "\(start)\n\($0)"]).output
            }
            try await signalsReachTheCommand(shell)
            try await slowReaderReceivesAllOutput(shell)
            try await suspendedClientLosesNoOutput(shell)
            try await interruptedTransfersChangeNothing(shell)

            // `exec` fails immediately while a crashing replica is between restarts.
            _ = try await host.run(
                "apps",
                "create",
                "-f",
                host.file("crash.json", shellApp("crash", image, "sleep 1; exit 1"))
            )
            let refused = try await eventually("a command finds no process") {
                let result = try await host.run("exec", "crash", "--", "true")
                return result.status != 0 && !result.errors.isEmpty ? result : nil
            }
            #expect(refused.errors.contains("crash"), "\(refused)")
        }
    }

    private func signalsReachTheCommand(_ shell: Shell) async throws {
        let signals = #"""
            for signal in INT TERM; do
                $sctl exec talk -- sh -c "trap 'exit 7' $signal; sleep 1; echo up; while :; do usleep 50000; done" > $signal &
                has up $signal; kill -$signal $!; wait $!; echo $?
            done
            $sctl exec talk -- sh -c "trap '' INT; sleep 1; echo up; sleep 1000" > deaf 2>&1 &
            has up deaf; kill -INT $!; has again deaf; kill -INT $!; wait $!; echo $?
            """#
        try await expectEqual(shell(signals), "7\n7\n130\n")
        let resized = #"""
            export wait='echo up; until [ "$(stty size)" = "40 120" ]; do usleep 50000; done; exit 3'
            script -qec 'tty > name; $sctl exec -t talk -- sh -c "$wait"' /dev/null > out < /dev/null &
            has up out; stty -F $(cat name) rows 40 cols 120; wait $!; echo $?
            """#
        try await expectEqual(shell(resized), "3\n")
    }

    /// The command exits while its last bytes are still in its pipe, because all downstream buffers are full.
    private func slowReaderReceivesAllOutput(_ shell: Shell) async throws {
        let script = #"""
            $sctl exec talk -- sh -c 'timeout -s INT 2 sh -c "while head -c 4096 /dev/zero; do echo >> /tmp/blocks; done"' |
                { sleep 6; wc -c; }
            $sctl exec talk -- sh -c 'wc -l < /tmp/blocks'
            """#
        let numbers = try await shell(script).split(separator: "\n").compactMap { Int($0) }
        try #require(numbers.count == 2)
        #expect(numbers[0] >= numbers[1] * 4096 && numbers[1] > 0)
    }

    /// Simulates a sleeping laptop: the client neither reads nor closes its connection.
    private func suspendedClientLosesNoOutput(_ shell: Shell) async throws {
        let script = #"""
            $sctl logs -f talk.main.0 > log & all=$!
            $sctl exec talk -- sh -c 'echo up; sleep 2; echo done' > command & all+=" $!"
            $sctl forward talk 0:80 > port & all+=" $!"
            has 1 log; has up command; has forwards port; kill -STOP $all; sleep 3
            last=$($sctl logs -n 1 talk.main.0); kill -CONT $all; has "^$last$" log; has done command
            head -n $last log | cmp - <(seq $last) && echo whole
            curl -s http://127.0.0.1:$(sed 's/localhost:\([0-9]*\) .*/\1/' port)/big | wc -c
            kill -INT $!; wait $!; echo $?
            """#
        try await expectEqual(shell(script), "whole\n20000000\n130\n")
        guard Soak.minutes != nil else { return }
        // After a few minutes, the daemon gives up on the client and kills its command.
        let asleep = #"""
            $sctl exec talk -- sh -c 'echo up; exec sleep 4321' > out & has up out; kill -STOP $!
            while $sctl exec talk -- ps | grep -q 4321; do sleep 2; done; echo ended
            """#
        try await expectEqual(shell(asleep), "ended\n")
    }

    private func interruptedTransfersChangeNothing(_ shell: Shell) async throws {
        let script = #"""
            $sctl volumes export talk.data | head -c 3000000 > part; wc -c < part
            $sctl volumes create other.data > /dev/null; mkfifo pipe; $sctl volumes import other.data < pipe &
            exec 3> pipe; cat part >&3; kill -INT $!; wait $!; echo $?
            $sctl volumes export other.data | tar -t | grep -c big
            $sctl exec talk -- truncate -s 100G /tmp/endless; $sctl cp talk:/tmp/endless copy &
            until $sctl exec talk -- ps | grep -q endless; do sleep 0.1; done; kill -INT $!; wait $!; echo $?
            while $sctl exec talk -- ps | grep -q endless; do sleep 0.1; done
            while ls | grep -q sctl-; do sleep 0.1; done; ls -A
            """#
        try await expectEqual(shell(script), "3000000\n130\n0\n130\npart\npipe\n")
    }
}
