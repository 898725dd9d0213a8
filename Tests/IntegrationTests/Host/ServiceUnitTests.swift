import Glibc
import StellarTestKit
import Testing

/// The systemd unit in `Packaging/`.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ServiceUnitTests {
    @Test func unitPassesSystemdSecurityAnalysis() async throws {
        let path = Checkout.path("Packaging/stellar.service")
        let rating = try await ChildProcess.check("systemd-analyze", ["security", "--offline=true", path])
        #expect(rating.split(separator: "\n").last?.contains(" OK") == true, "\(rating)")
    }

    /// Sets up mounts as systemd does: the host's mounts are shared, and propagate into the daemon's namespace.
    @Test func daemonInMountNamespaceRunsContainersWithoutLeaks() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let (image, node) = (try await cluster.push("busybox", .busybox()), cluster.nodes[0])
            let (home, state) = ("\(cluster.directory)/home", node.stateDirectory)
            let host =
                "chmod a+x \(cluster.directory); mkdir -p \(home) \(state); mount --bind --make-shared \(state) \(state)"
            try await ChildProcess.check("sh", ["-ec", host])
            defer { umount2(state, CInt(MNT_DETACH)) }
            node.useSandbox([
                "env", "STELLAR_HOST_MOUNTS=/proc/\(getpid())/ns/mnt", "unshare", "--mount", "--propagation=slave",
                "sh", "-ec",
                #"for p in /usr /etc \#(home); do mount --rbind -o ro $p $p; done; exec "$@""#, "-",
            ])
            try await cluster.form()
            let before = try await cluster.warm(image)
            for mode in ["host", "auto"] {
                let mount = #"{"type": "bind", "source": "\#(home)/\#(mode)", "destination": "/d", "create": true}"#
                let fields = #", "userns": "\#(mode)", "mounts": [\#(mount)]"#
                try await node.sctl(
                    "apps",
                    "create",
                    "-f",
                    node.file("a.json", shellApp("web", image, "sleep 600", fields))
                )
                node.kill()
                let plugin = try BackgroundProcess(
                    "sleep",
                    ["60"],
                    log: "\(home)/log",
                    environment: ["CNI_NETNS": "\(state)/ns/a/net"]
                )
                defer { plugin.kill() }
                try await node.start()
                try await expectNotEqual(eventually("a plugin of the killed daemon ends") { plugin.status }, 0)
                try await node.sctl("exec", "web.main", "--", "sh", "-ec", "touch /d/file; ip route | grep default")
                #expect(access("\(home)/\(mode)/file", F_OK) == 0)
                try await node.sctl("apps", "delete", "web")
            }
            try await cluster.isUnchanged(since: before)
        }
    }
}
