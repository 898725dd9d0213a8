import StellarTestKit
import Testing

/// Runs `AttachNamespace` in private network and mount namespaces.
@Suite(.requires(.root, .netns, .cni, .busybox), .timeLimit(.minutes(10)))
struct NetExampleProgramTests {
    /// Runs shell commands, and fails if they leave anything behind. `start` returns when the example is serving.
    private func run(_ commands: String) async throws -> String {
        let script = """
            mount -t tmpfs tmpfs /run
            ip link set lo up
            echo 0 > /proc/sys/net/ipv4/ip_forward
            state() {
                ip -br link; ls /run | grep -v xtables.lock; grep example0 /proc/self/mounts
                { iptables-save; nft list tables; } | grep -iE '^-A|stellar|CNI'; cat /proc/sys/net/ipv4/ip_forward
            }
            start() { coproc { exec "$0"; }; pid=$!; read -r line <&"${COPROC[0]}"; read -r query <&"${COPROC[0]}"; }
            finish() { echo >&"${COPROC[1]}"; wait $pid; }
            before=$(state)
            set -e
            \(commands)
            diff <(echo "$before") <(set +e; state)
            """
        let program = BuiltProduct.path("AttachNamespace")
        return try await ChildProcess.check("unshare", ["--net", "--mount", "bash", "-c", script, program])
    }

    @Test func namespaceIsReachableAndResolvesItsName() async throws {
        let output = try await run(
            """
            start; echo "$line"; $query +time=60; $query +time=60 +tcp
            busybox ping -c 1 -W 60 10.88.7.2 > /dev/null
            finish
            """
        )
        #expect(output == "web.lab.test is 10.88.7.2. Try this, then press Enter:\n10.88.7.2\n10.88.7.2\n")
    }

    @Test func nextRunContinuesAfterACrash() async throws {
        try await expectEqual(
            run("start; kill -9 $pid; wait $pid || true; start; $query +time=60; finish"),
            "10.88.7.2\n"
        )
    }

    @Test(arguments: [
        ("$0 ../web || true", "invalid container ID"),
        ("ip link add example0 type bridge; $0 || ip link del example0", "interface example0 already exists"),
        ("ip address add 10.88.0.1/16 dev lo; $0 || true", "overlaps the host's 10.88.0.1/16"),
        ("setpriv --bounding-set=-net_admin,-sys_admin $0 || $0 > /dev/null", "run as root"),
    ])
    func failureIsReported(commands: String, message: String) async throws {
        let output = try await run(commands)
        #expect(output.contains(message), "\(output)")
    }
}
