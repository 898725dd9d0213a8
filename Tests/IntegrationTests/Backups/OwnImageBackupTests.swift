import StellarTestKit
import Testing

/// The backup before a deploy of an image that the user has built.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .busybox, .buildah),
    .timeLimit(.minutes(10))
)
struct OwnImageBackupTests {
    private static let builder = """
        exec 2>&1
        export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=~/storage.conf

        """

    @Test func savesOnlyTheVolumesThatTheNewImageMayMigrate() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await cluster.form()
            let location = "\(node.directory)/offsite"
            try await node.sctl("backups", "setup", location, "--schedule", distantSchedule)
            func run(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) async throws -> String {
                try await node.inProject(Self.builder + script, sourceLocation: sourceLocation)
            }
            _ = try await run(
                #"""
                printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' ~ ~ > ~/storage.conf
                for service in web cache; do
                    mkdir $service; cp /bin/busybox $service; echo 1 > $service/version
                    printf 'FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\nCOPY version /\n' > $service/Dockerfile
                done
                cat > compose.yaml << 'END'
                name: own
                services:
                  web:
                    build: web
                    # Each version migrates the data, and refuses newer data. Version 2 then fails.
                    command: sh -c 'v=$$(cat /version); [ $$v -ge $$(cat /data/schema || echo 0) ] && echo $$v > /data/schema && [ $$v != 2 ] && exec httpd -f -h /data'
                    volumes: ["data:/data"]
                    ports: ["8080:80"]
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 1s}}
                  cache:
                    build: cache
                    command: sleep 1000
                    volumes: ["cache:/cache"]
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 1s}}
                volumes: {data: {}, cache: {}}
                END
                sctl deploy; sctl exec own.web -- sh -c 'echo kept > /data/row'
                """#
            )
            let failure = try await run("echo 2 > web/version; ! sctl deploy")
            #expect(failure.contains("To go back with the data from before the deploy: sctl rollback own --with-data"))
            let parts = try await run("sctl backups list -A -o json | jq -c '[.items[].parts[].name]'")
            #expect(parts.contains(#"["own.data"]"#), "\(parts)")
            _ = try await run(
                "sctl exec own.cache -- sh -c 'echo later > /cache/row'; sctl rollback own --with-data --yes"
            )
            try await expectEqual(
                run("echo $(get schema) $(get row) $(sctl exec own.cache cat /cache/row)"),
                "1 kept later\n"
            )

            // A storage outage blocks no hotfix.
            let hotfix = try await run("mv \(location) \(location).gone; echo 3 > web/version; sctl deploy")
            #expect(hotfix.contains("its backup failed"), "\(hotfix)")
            try await expectEqual(run("get schema"), "3\n")
        }
    }
}
