import StellarTestKit
import Testing

/// A deploy sends and unpacks only the changes to a large read-only mount.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct FolderChangeTests {
    /// `deploy` prints how many megabytes it has written, to files and sockets. `check DIRECTORY` compares each site's files.
    private static let functions = #"""
        deploy() { sh -ec 'sctl deploy --sites -o json >~/out; echo $(($(sed -n "s/wchar: //p" /proc/$$/io) / 1000000))'; }
        files='find . -type f | sort | xargs'
        list="find . | sort | xargs stat -c '%N %a'; $files stat -c '%u %Y'; $files md5sum"
        check() {
            expected=$(cd $1; busybox sh -c "$list")
            for site in a b; do
                test "$(sctl exec shop-$site.web -- sh -c "cd /www; $list")" = "$expected" || return
            done
        }

        """#

    @Test func onlyChangesAreSentAndUnpacked() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            try await cluster.form()
            let image = try await cluster.push("web", ImageBuilder.busybox())
            let node = cluster.nodes[0]
            @discardableResult
            func run(_ script: String) async throws -> String { try await node.inProject(Self.functions + script) }
            for (site, member) in zip(["a", "b"], cluster.nodes) {
                try await node.sctl("node", "label", member.name, "site=\(site)")
            }
            try await node.writeCompose(
                """
                name: shop
                services:
                  web:
                    image: \(image)
                    command: [sleep, "1000"]
                    volumes: ["./www:/www:ro"]
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 0s}}
                """
            )
            try await run(
                """
                mkdir -p sites www/old www/media; touch sites/a.env sites/b.env
                cd www; echo one >page; echo gone >old/file; ln -s page index
                for name in same moved; do head -c 2M /dev/urandom >media/$name; done
                cd ..; deploy; cp -a www first
                """
            )
            let edits = """
                cd www; echo two >page; chmod 600 page; rm -r old index; mv media/moved old; mkdir index
                ln -s ../page index/link; head -c 300k /dev/urandom >new; cd ..
                """
            try await expectEqual(run("\(edits); deploy; check www"), "0\n")
            try await expectEqual(
                run("for site in a b; do sctl exec shop-$site.web -- stat -c %h /www/media/same; done"),
                "2\n2\n"
            )
            try await run("sctl rollback --sites $(jq -r .deploy ~/out); check first")

            // Without its earlier versions, the node asks for the whole directory.
            for member in cluster.nodes {
                let blobs = try await ChildProcess.check(
                    "find",
                    [member.path(ofBlob: "sha256:"), "-size", "+4096k", "-printf", "sha256:%f\n"]
                )
                for blob in blobs.split(separator: "\n") { try await member.removeBlob(String(blob)) }
            }
            try await expectValue(run("echo three >www/page; deploy; check www")) { $0 != "0\n" }
            try await expectValue(run("touch www/.wh.page; ! sctl deploy --sites 2>&1")) {
                $0.contains("marks a deleted file")
            }
        }
    }
}
