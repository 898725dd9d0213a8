import FoundationEssentials
import Glibc
import StellarAPI
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

/// Tests saved contexts and SSH connections.
@Suite(.timeLimit(.minutes(5)))
struct ContextTests {
    @Test(arguments: [
        ("ssh://lab", "lab", nil, "/run/stellar/stellar.sock"),
        ("ssh://root@10.0.0.1:2222/x/s", "root@10.0.0.1", "2222", "/x/s"),
        ("ssh://root@[fe80::1]:22/", "root@fe80::1", "22", "/run/stellar/stellar.sock"),
    ])
    func hosts(text: String, destination: String, port: String?, socket: String) throws {
        let host = try #require(SSHHost(text))
        #expect(host.destination == destination && host.port == port && host.socket == socket)
    }

    /// ssh would parse the first address as an option, which could run a local command.
    @Test(arguments: ["ssh://-oProxyCommand=x", "ssh://", "ssh://a b", "ssh://h:99999", "root@h"])
    func noHosts(text: String) { #expect(SSHHost(text) == nil) }

    @Test(arguments: [
        ("127.0.0.1:9000", false, "sctl login"), ("127.0.0.1:9000", true, "sudo"), ("a.test:9000", true, "firewall"),
        ("unix:///run/stellar/stellar.sock", false, "sctl login"), ("unix:///run/stellar/stellar.sock", true, "sudo"),
    ])
    func adviceFitsTheMachine(address: String, isNode: Bool, expected: String) {
        let advice = ConnectionAdvice.text(forDaemonAt: address, needsSudo: isNode, isNode: isNode)
        #expect(advice.contains(expected) && !advice.contains("stellar server"))
    }

    /// Runs a shell script with a temporary home directory. `$0` is sctl, and `$1` is a daemon's address.
    private func shell(_ lines: String) async throws -> ChildProcess.Result {
        var result: ChildProcess.Result?
        try await ScriptedDaemon.with { daemon in
            [daemon.unary(StellarMethods.Application.list) { (_: ApplicationListRequest) in ApplicationListResponse() }]
        } _: { address, _ in
            result = try await TemporaryDirectory.with { home in
                try await ChildProcess.run(
                    "bash",
                    ["-c", lines, BuiltProduct.path("sctl"), address],
                    environment: ["XDG_CONFIG_HOME": home, "HOME": home, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"]
                )
            }
        }
        return try #require(result)
    }

    @Test(.requires(.root, .netns, .busybox)) func loopbackPortIsNotTriedWithoutAnAddress() async throws {
        let result = try await shell(
            #"""
            unshare -nm sh -c '
                mount -t tmpfs none /run; ip link set lo up
                busybox httpd -f -vv -p 127.0.0.1:9000 2> ~/log & trap "kill $!" EXIT
                until grep -q :2328 /proc/net/tcp; do sleep 0.05; done
                $0 apps list; echo $?; cat ~/log' $0
            """#
        )
        #expect(result.output == "5\n" && result.errors.contains("stellar.sock"), "\(result)")
    }

    @Test func currentContextPersistsUntilSwitched() async throws {
        let result = try await shell(
            """
            $0 context add here $1 && $0 context add far unix:///far.invalid && $0 context use here && $0 apps list
            $0 context list; $0 --context far apps list; $0 context use nothing; $0 context remove here && $0 context list
            """
        )
        #expect(result.output.contains("here    *        unix:///"), "\(result)")
        #expect(
            result.errors.contains("far.invalid") && result.errors.contains("there is no context nothing"),
            "\(result)"
        )
        #expect(result.output.hasSuffix("far              unix:///far.invalid\n"), "\(result)")
    }

    @Test func contextCannotNameWhicheverClusterRespondsAtAnAddress() async throws {
        let result = try await shell("$0 context add staging 127.0.0.1:9000; $0 context list")
        #expect(result.errors.contains("without a login") && !result.output.contains("staging"), "\(result)")
    }

    @Test func eachContextKeepsItsAddress() async throws {
        let result = try await shell(
            #"""
            $0 context add default unix:///old.invalid
            $0 --context default apps list; $0 context use default
            $0 context add a.new unix:///new.invalid; $0 context add a unix:///other.invalid; $0 context list
            """#
        )
        #expect(result.errors.contains("old.invalid"), "\(result)")
        let rows = result.output.split(separator: "\n").suffix(3).map { $0.split(separator: " ") }
        #expect(
            rows == [
                ["a", "*", "unix:///other.invalid"], ["a.new", "unix:///new.invalid"],
                ["default", "unix:///old.invalid"],
            ]
        )
    }

    /// The daemon answers as `first`. The context has the stolen node's host, and perhaps another one.
    @Test(arguments: [("stolen", false), ("stolen", true), ("good", false), ("good", true)])
    func aStolenNodeDoesNotAnswerItsOwnRemoval(first: String, hasOtherHost: Bool) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.lists(nodes: [first: "alive"]), daemon.hasNoNodeKeys,
                daemon.unary(StellarMethods.Cluster.forget) { (_: ClusterForgetRequest) -> ClusterForgetResponse in
                    throw RPCError(.aborted, "the removal has arrived")
                },
            ]
        } _: { address, daemon in
            let result = try await shell(
                #"""
                cd; mkdir bin; PATH=$HOME/bin:$PATH; socket=\#(address.dropFirst("unix://".count))
                printf '#!/bin/bash\necho "$*" >> ~/calls; exec sh -c "${@: -1}"\n' > bin/ssh; chmod +x bin/ssh
                $0 context add lab ssh://thief$socket > /dev/null 2>&1
                echo "node: ssh://thief$socket stolen" >> stellar/contexts/lab
                ! \#(hasOtherHost) || echo "node: ssh://other$socket good" >> stellar/contexts/lab
                : > calls; $0 --context lab node remove --gone --force --rotate stolen
                grep -cw thief calls
                """#
            )
            let isTrusted = first == "good" && hasOtherHost
            #expect(result.output == "0\n", "\(result)")
            #expect(result.errors.contains("it can pose as any other node") != isTrusted, "\(result)")
            #expect(daemon.requests.contains { $0.contains("stolen") } == isTrusted, "\(result)")
        }
    }

    @Test(.requires(.root, .sshd)) func connectsOverSSHWithoutForwardingAndDespiteTheUsersSettings() async throws {
        let port = try LoopbackPort.free()
        let result = try await shell(
            #"""
            cd $HOME; ssh-keygen -q -t ed25519 -N '' -f host; ssh-keygen -q -t ed25519 -N '' -f user; mkdir -p /run/sshd bin
            cat > server <<END
            Port \#(port)
            ListenAddress 127.0.0.1
            HostKey $HOME/host
            AuthorizedKeysFile $HOME/user.pub
            PermitRootLogin yes
            StrictModes no
            UsePAM no
            PidFile none
            DisableForwarding yes
            LogLevel INFO
            END
            cat > config <<END
            RemoteCommand tmux
            RequestTTY yes
            ExitOnForwardFailure yes
            LocalForward \#(port) 127.0.0.1:1
            END
            # The configuration of ssh is that of the user's real home.
            printf '#!/bin/sh\nexec /usr/bin/ssh -F %s/config -i %s/user -o StrictHostKeyChecking=no -o UserKnownHostsFile=%s/known "$@"\n' \
                $HOME $HOME $HOME > bin/ssh; chmod +x bin/ssh; PATH=$HOME/bin:$PATH
            $(command -v sshd) -D -f server -E $HOME/log & server=$!
            trap 'kill $(ps -o pid= --ppid $server) $server' EXIT
            until (: < /dev/tcp/127.0.0.1/\#(port)) 2> /dev/null; do sleep 0.05; done
            for _ in 1 2 3; do $0 --addr ssh://root@127.0.0.1:\#(port)${1#unix://} apps list > /dev/null && echo reached; done
            echo logins $(grep -c Accepted log)
            $0 --addr ssh://root@127.0.0.1:\#(port)/no/daemon apps list; echo status $?
            sed -i '1s/^/command="echo Please login as the user ubuntu" /' user.pub
            $0 --addr ssh://root@localhost:\#(port) apps list; echo status $?
            $0 cluster init root@localhost:\#(port); echo status $?
            $0 --addr ssh://nobody-there@127.0.0.1:\#(port) apps list; echo status $?
            """#
        )
        #expect(
            result.output == "reached\nreached\nreached\nlogins 1\nstatus 5\nstatus 5\nstatus 8\nstatus 5\n",
            "\(result)"
        )
        #expect(
            result.errors.contains("no daemon responds") && result.errors.contains("cannot be reached through ssh"),
            "\(result)"
        )
        #expect(result.errors.ranges(of: "It said: Please login as the user ubuntu").count == 2, "\(result)")
    }
}
