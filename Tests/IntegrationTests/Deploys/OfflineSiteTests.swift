import StellarTestKit
import Testing

/// Tests deploys and restores while a site's link is down.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct OfflineSiteTests {
    private struct Lab {
        let hub: StellarCluster.Node
        let site: StellarCluster.Node

        /// `deploys STATUS OUTCOME ARGUMENT...` deploys to the site, and leaves the result in `~/out`.
        @discardableResult
        func run(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) async throws -> String {
            let functions = #"""
                exec 2>&1
                deploys() {
                    expected="$1 $2"; shift 2; status=0; sctl deploy --sites "$@" -o json > ~/out || status=$?; cat ~/out
                    test "$status $(jq -r '.sites[0].outcome' ~/out)" = "$expected"
                }

                """#
            return try await hub.inProject(functions + script, sourceLocation: sourceLocation)
        }

        func page() async throws -> String {
            try await site.inside(["curl", "-sm", "10", "--noproxy", "*", "localhost:8080/cgi-bin/page"]).output
                .filter { !$0.isNewline }
        }

        /// Runs a script while the site is cut off, and waits until the site has dealt with it.
        func whileOffline(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) async throws {
            let before = try await page()
            try await site.unplug()
            try await hub.sees([(site, "dead")])
            try await run(script + "\nsctl ls | grep behind", sourceLocation: sourceLocation)
            try await expectEqual(page(), before)
            try await site.replug()
            try await eventually("the site has caught up") {
                try await hub.sctl("ls").contains(#/ running(, rolled back)?  /#)
            }
        }
    }

    private func withSite(_ body: (Lab) async throws -> Void) async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            try await cluster.form()
            try await cluster.haveRoutes()
            var image = ""
            for version in ["2", "1"] {
                var builder = try await ImageBuilder.busybox()
                builder.environment.append("VERSION=\(version)")
                image = try await cluster.push("till", tag: version, builder)
            }
            let lab = Lab(hub: cluster.nodes[0], site: cluster.nodes[1])
            try await lab.hub.sctl("node", "label", lab.site.name, "site=berlin")
            try await lab.run(
                #"""
                mkdir sites config; echo KEY=first > sites/berlin.env; echo one > config/a; : > config/empty; echo same > config/z
                cat > compose.yaml << 'END'
                name: till
                services:
                  web:
                    image: \#(image)
                    command:
                      - sh
                      - -c
                      - |
                        mkdir -p /www/cgi-bin; cd /www/cgi-bin
                        printf '#!/bin/sh\necho; echo v%s $$(cat /data/schema /run/secrets/key /config/* /extra/*)' $$VERSION > page
                        chmod +x page; exec httpd -f -h /www
                    pre_start: [{command: [sh, -c, 'echo schema$$VERSION > /data/schema']}]
                    volumes: ["data:/data", "./config:/config"]
                    secrets: [key]
                    ports: ["8080:80"]
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 1s}}
                volumes: {data: {}}
                secrets: {key: {environment: KEY}}
                END
                deploys 0 succeeded
                """#
            )
            try await expectEqual(lab.page(), "v1 schema1 firstone same")
            try await body(lab)
        }
    }

    @Test func changedFilesWaitForTheSite() async throws {
        try await withSite { lab in
            try await lab.whileOffline(
                #"""
                echo two > config/a; echo new > config/b; deploys 10 waiting_for_node
                # This deploy changes no file again, and adds a volume.
                mkdir extra; echo extra > extra/c; sed -i 's|"./config:/config"|&, "./extra:/extra"|' compose.yaml
                deploys 10 waiting_for_node
                """#
            )
            try await expectEqual(lab.page(), "v1 schema1 firsttwo new same extra")
            try await lab.run("deploys 0 unchanged; sctl cluster health 2>&1 | (! grep 'may not fit')")

            try await lab.run("sctl exec till-berlin.web -- sh -c 'echo edited > /config/a'")
            let change =
                "echo three > config/a; echo newer > config/b; deploys 10 waiting_for_node --untracked config=always"
            try await lab.whileOffline(change)
            try await expectEqual(lab.page(), "v1 schema1 firstedited new same extra")
            try await expectValue(lab.hub.sctl("why", "till-berlin")) { $0.contains("conflict with those in volume") }
            try await eventually("an alert is raised") {
                try await lab.hub.run("alerts", "list").output.contains("till-berlin")
            }
            try await lab.whileOffline(change + " --on-conflict keep")
            try await expectEqual(lab.page(), "v1 schema1 firstedited newer same extra")
        }
    }

    @Test func theSiteIsBackedUpBeforeItMigrates() async throws {
        try await withSite { lab in
            try await lab.hub.sctl("backups", "setup", "\(lab.hub.directory)/offsite", "--schedule", distantSchedule)
            try await lab.whileOffline("sed -i 's/till:1/till:2/' compose.yaml; deploys 10 waiting_for_node")
            try await expectEqual(lab.page(), "v2 schema2 firstone same")
            try await lab.run("sctl rollback till-berlin --with-data --yes")
            try await expectEqual(lab.page(), "v1 schema1 firstone same")
        }
    }

    @Test func aHostDirectoryIsRestoredOnlyAtItsSite() async throws {
        try await withSite { lab in
            let path = "\(lab.site.directory)/media"
            try await lab.run(
                #"sed -i 's|"./config:/config"|&, "\#(path):/media"|' compose.yaml; deploys 0 succeeded --allow privileges"#
            )
            try await lab.hub.sctl("backups", "setup", "\(lab.hub.directory)/offsite", "--schedule", distantSchedule)
            try await lab.hub.sctl("backups", "run")
            try await lab.site.unplug()
            try await lab.hub.sees([(lab.site, "dead")])
            let source = "\(lab.site.name):\(path)"
            try await lab.hub.refuses("backups", "restore", source, "--as", "other.media", saying: "the site berlin")
        }
    }

    @Test func aChangedSecretIsADeployOfItsOwn() async throws {
        try await withSite { lab in
            try await lab.run(
                #"""
                echo two > config/a; deploys 0 succeeded; jq -r .deploy ~/out > ~/code
                echo KEY=second > sites/berlin.env; deploys 0 succeeded; jq -r .deploy ~/out > ~/secret
                test $(cat ~/code) != $(cat ~/secret)
                deploys 0 unchanged; test $(jq -r .deploy ~/out) = $(cat ~/secret)
                """#
            )
            try await expectEqual(lab.page(), "v1 schema1 secondtwo same")
            try await lab.run("sctl rollback --sites $(cat ~/secret)")
            try await expectEqual(lab.page(), "v1 schema1 firsttwo same")
            // A plain rollback goes back in code, and keeps the secret.
            try await lab.run("deploys 0 succeeded; sctl rollback till-berlin --yes")
            try await expectEqual(lab.page(), "v1 schema1 secondone same")
        }
    }
}
