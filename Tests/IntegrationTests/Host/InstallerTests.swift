import FoundationEssentials
import StellarTestKit
import Testing

/// The parts of the installer that need no systemd. `scripts/test/test-servers.sh` covers the rest.
@Suite(.tags(.full), .requires(.root, .netns, .sshd), .timeLimit(.minutes(10)))
struct InstallerTests {
    private static let script = Checkout.path("Packaging/node.sh")

    /// Runs shell commands on a laptop that reaches `10.77.0.1` over SSH.
    ///
    /// The server shares this machine's files, so it must never pass the installer's checks: it claims to run Fedora, and has an
    /// empty `/run`. Its user `guest` cannot run sudo.
    private func withServer(_ body: (StellarCluster.Node, StellarCluster) async throws -> Void) async throws {
        try await StellarCluster.with(2) { cluster in
            let (server, laptop) = (cluster.nodes[0], cluster.nodes[1])
            let setup = #"""
                ssh-keygen -q -t ed25519 -N '' -f key; printf 'ID=fedora\nPRETTY_NAME="Fedora 42"\n' > os-release
                { cat /etc/passwd; echo guest:*:54321:54321::/:/bin/sh; } > passwd
                cat > ssh << END
                #!/bin/sh
                case "\$*" in *"\${DROP_AT:-never}"*) exit 255 ;; esac
                exec /usr/bin/ssh -F none -i $PWD/key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error "\$@"
                END
                chmod +x ssh
                """#
            try await requireStatus(laptop.asUser(setup), 0)
            let daemon = #"""
                cd $0; mount -t tmpfs none /run; mkdir /run/sshd; cp key.pub /run
                mount --bind os-release /etc/os-release; mount --bind passwd /etc/passwd
                exec /usr/sbin/sshd -De -f /dev/null -h $0/key -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no -o PidFile=none
                """#
            let command = server.wrapper + ["unshare", "--mount", "sh", "-ec", daemon, laptop.directory]
            let sshd = try BackgroundProcess(command[0], Array(command.dropFirst()), log: server.log)
            defer { sshd.kill() }
            try await eventually("sshd runs") {
                try await laptop.asUser("./ssh root@10.77.0.1 true").status == 0
            }
            try await body(laptop, cluster)
        }
    }

    @Test func unsupportedServerIsRejectedWithReason() async throws {
        try await withServer { laptop, _ in
            for (command, status, reasons) in [
                ("sctl cluster init root@10.77.0.1", 7, ["Fedora 42 is not supported", "systemd is not running"]),
                ("sctl cluster init guest@10.77.0.1", 8, ["sudo", "connect as root"]),
                ("sctl cluster init root@10.77.0.1:2222", 5, ["cannot connect to root@10.77.0.1"]),
                ("DROP_AT=facts sctl cluster init root@10.77.0.1", 5, ["lost the connection", "safe to run"]),
                ("STELLAR_CONTEXT=none sctl node add root@10.77.0.1", 4, ["there is no context none"]),
                ("STELLAR_ADDR=staging sctl cluster upgrade", 1, ["choose the cluster with --context"]),
            ] {
                let result = try await laptop.asUser("PATH=~:$PATH; \(command)")
                #expect(result.status == status && reasons.allSatisfy(result.errors.contains), "\(command): \(result)")
            }
        }
    }

    @Test func contextFailsOverToAnotherNode() async throws {
        try await withServer { laptop, cluster in
            let node = cluster.nodes[0]
            try await node.start()
            let working = "ssh://root@10.77.0.1\(node.stateDirectory)/stellar.sock"
            let result = try await laptop.asUser(
                """
                PATH=~:$PATH; sctl context add lab ssh://root@10.77.0.1:2222
                printf 'node: %s\\n' 'ssh://root@10.77.0.1/no/daemon a' '\(working) b' >> .config/stellar/contexts/lab
                sctl --context lab cluster nodes
                """
            )
            #expect(result.status == 0 && result.output.contains(node.name), "\(result)")
        }
    }

    /// If sctl is killed or its connection drops, the script sees the end of its input.
    @Test func interruptedUploadLeavesNoBinaries() async throws {
        try await TemporaryDirectory.with { directory in
            let commands = """
                cd \(directory); cp \(Self.script) .
                printf client | sh node.sh upload sctl 6 && cat sctl && echo
                printf dae | sh node.sh upload stellar 6 || echo $?; ls
                """
            let output = try await ChildProcess.check("sh", ["-c", commands])
            #expect(output == "client\n3\nnode.sh\n")
        }
    }

    /// After a link is cut, the script's input stays open.
    @Test func stalledUploadLeavesNoBinaries() async throws {
        try await TemporaryDirectory.with { directory in
            let commands = """
                cd \(directory); sed 's/alarm 60/alarm 1/g' \(Self.script) > node.sh; mkfifo input
                sh node.sh upload stellar 6 <> input || echo $?; ls
                """
            let output = try await ChildProcess.check("sh", ["-c", commands])
            #expect(output == "3\ninput\nnode.sh\n")
        }
    }

    @Test func uploadRemovesOnlyOldDirectoriesOfSctl() async throws {
        try await TemporaryDirectory.with { directory in
            let commands = """
                cd \(directory); mkdir stellar.notsctls
                for name in abandond inuse123 ourownid; do install -D \(Self.script) stellar.$name/node.sh; done
                chmod 700 stellar.*; install -D \(Self.script) stellar.usercopy/node.sh
                touch -d '2 days ago' stellar.abandond stellar.notsctls stellar.ourownid stellar.usercopy
                printf client | sh stellar.ourownid/node.sh upload sctl 6 && ls
                """
            let output = try await ChildProcess.check("sh", ["-c", commands])
            #expect(output == "stellar.inuse123\nstellar.notsctls\nstellar.ourownid\nstellar.usercopy\n")
        }
    }

    /// The daemon has two of the ports, so an ordinary listener could not test them.
    @Test func portCheckReflectsFirewallRules() async throws {
        try await StellarCluster.with(2) { cluster in
            let (server, client) = (cluster.nodes[0], cluster.nodes[1])
            try await server.start()
            let ports = "9000/tcp 7946/udp 5000/tcp 5000/udp 6000/tcp 6000/udp"
            let block = "for p in tcp udp; do iptables -I INPUT -p $p --dport 6000 -j REJECT; done"
            try await requireStatus(server.asUser("\(block); cp \(Self.script) .; sh node.sh listen token \(ports)"), 0)
            // The client's own address stands for another machine that has the port open.
            _ = try await client.asUser(
                "cp \(Self.script) .; sh node.sh listen token \(ports); "
                    + "sh node.sh send \(server.address),\(client.address) token \(ports); sh node.sh received"
            )
            let received = try await server.asUser("sh node.sh received").output.split(separator: "\n")
            let expected = ["9000/tcp", "7946/udp", "5000/tcp", "5000/udp"].map { "\(server.address) \($0)" }
            #expect(Set(received.map { String($0) }) == Set(expected))
        }
    }
}
