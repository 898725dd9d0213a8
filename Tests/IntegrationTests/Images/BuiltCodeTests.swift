import StellarTestKit
import Testing

/// A deploy runs the code that it has just built, whichever builder is used.
@Suite(
    .tags(.needsNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .buildah),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)"),
    .timeLimit(.minutes(15))
)
struct BuiltCodeTests {
    private static let project = #"""
        mkdir -p shop/app shop/base .docker; cd shop; cp /bin/busybox base/
        printf 'FROM scratch\nCOPY busybox version /\n' > base/Dockerfile
        printf 'FROM shop-base\nARG NAME\nENV NAME=$NAME\n' > app/Dockerfile
        echo NAME=file > .env
        cat > compose.yaml << 'END'
        services:
          app:
            build: {context: app, args: [NAME]}
            command: [/busybox, sh, -c, 'read v < /version; echo $$v $$NAME > /index.html; exec /busybox httpd -f']
            ports: ["8080:80"]
            stop_grace_period: 0s
            x-stellar: {update: {min_healthy_time: 0s}}
          base:
            build: base
            image: shop-base
            deploy: {replicas: 0}
        END
        printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' ~ ~ > ~/storage.conf
        """#

    /// A version of the project whose build fails unless it gets all of its inputs.
    private static let inputs = #"""
        mkdir -p extra; [ -f key ] || ssh-keygen -qt ed25519 -N '' -f key
        mv compose.yaml old.yaml
        cat > compose.yaml << 'END'
        services:
          base:
            extends: {file: old.yaml, service: base}
          app:
            extends: {file: old.yaml, service: app}
            build:
              additional_contexts: {parent: "service:base", extra: extra}
              secrets: [token]
              ssh: [default=key]
              network: host
              cache_from: ["127.0.0.1:1/missing:cache"]
              shm_size: 8m
              ulimits: {nofile: 321}
              dockerfile_inline: |
                FROM parent
                RUN ["/busybox", "sh", "-c", "test $$(ulimit -n) = 321"]
                RUN --mount=type=secret,id=token --mount=type=ssh --mount=type=bind,from=extra,target=/e \
                  ["/busybox", "sh", "-c", "test -S \"$$SSH_AUTH_SOCK\" && /busybox cat /run/secrets/token /e/n > /version"]
        secrets: {token: {environment: NAME}}
        END
        """#

    /// Each call of Docker takes a noticeable part of a small deploy, except `docker system`, which runs beside a build.
    private func checkDockerCalls(on laptop: StellarCluster.Node, with settings: String) async throws {
        let script = #"""
            export \#(settings); mkdir spy; cd shop
            cat > ~/spy/docker << END
            #!/bin/sh
            echo \$1 >> ~/calls
            exec $(command -v docker) "\$@"
            END
            chmod +x ~/spy/docker; sctl deploy 2> /dev/null
            PATH=~/spy:$PATH sctl deploy -q 2>&1; grep -v system ~/calls | xargs
            """#
        let result = try await laptop.asUser(script)
        #expect(result.output == "version build build\n", "\(result)")
    }

    @Test func baseImageAndArgumentsAreCurrent() async throws {
        let programs = try #require(NewestPrograms.directory) + "/usr"
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await laptop.logIn(through: node)
            let plugins = "ln -s \(programs)/libexec/docker/cli-plugins ~/.docker/"
            try await requireStatus(laptop.asUser(Self.project + "\n" + plugins), 0)
            let docker = "STELLAR_BUILDER=docker DOCKER_HOST=\(laptop.dockerHost)"
            let buildah = "STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=~/storage.conf"
            try await laptop.withDocker {
                let rounds = [
                    (buildah, 1), (buildah, 1), (buildah, 2), (docker, 3), (docker, 4),
                    ("\(docker) DOCKER_BUILDKIT=0", 5),
                ]
                for (round, (builder, version)) in rounds.enumerated() {
                    let isFromShell = round % 2 == 1
                    let deploy = "\(isFromShell ? "NAME=shell" : "") \(builder) sctl deploy"
                    let result = try await laptop.asUser(
                        "cd shop; echo \(version) > base/version; \(deploy); curl -sm 20 --noproxy '*' \(node.address):8080"
                    )
                    #expect(result.output == "\(version) \(isFromShell ? "shell" : "file")\n", "\(builder): \(result)")
                }
                for (round, builder) in [buildah, buildah, docker].enumerated() {
                    let deploy = "echo \(round) > extra/n; \(builder) sctl deploy; mv old.yaml compose.yaml"
                    let result = try await laptop.asUser(
                        "cd shop; \(Self.inputs)\n\(deploy); curl -sm 20 --noproxy '*' \(node.address):8080"
                    )
                    #expect(result.output == "file\(round)\n", "\(builder): \(result)")
                }
                try await checkDockerCalls(on: laptop, with: docker)
            }

            // With the URL itself, Buildah would follow the link.
            let remote = #"""
                mkdir remote; cd remote; git init -qb main r; cp -r ../shop/base r; ln -s ~/shop/base r/link
                git -C r add .; git -C r -c user.name=a -c user.email=a@a.test commit -qm first
                git daemon --export-all --base-path=$PWD --listen=127.0.0.1 > /dev/null 2>&1 & trap "kill $!" EXIT
                timeout 60 sh -c 'until git ls-remote git://127.0.0.1/r >&2; do sleep 0.1; done'
                cd ../shop; cp compose.yaml old.yaml; echo local > base/version
                for directory in link base; do
                    sed "s|build: base|build: git://127.0.0.1/r#main:$directory|" old.yaml > compose.yaml
                    \#(buildah) sctl deploy || echo refused
                done
                mv old.yaml compose.yaml; curl -sm 20 --noproxy '*' \#(node.address):8080
                """#
            let fetched = try await laptop.asUser(remote)
            #expect(fetched.output == "refused\n5 file\n", "\(fetched)")

            let mounts = #"""
                export \#(buildah); cd shop; echo stolen > ~/marker; ln -s ~ app/home
                run() { echo "RUN --mount=type=$1 [\"/busybox\", \"sh\", \"-c\", \"${2:-/busybox cat /m/marker}; exit 1\"]"; }
                try() { printf 'FROM %s\n%s\n' $1 "$2" > app/Dockerfile; sctl deploy $3 2>&1 | grep -o '^stolen\|^ran\|unsafe-build'; }
                try shop-base "$(run bind,source=home,target=/m)"
                try shop-base "$(run cache,id=a,target=/m "/busybox ln -s $HOME /m/link; echo ran")"
                try shop-base "$(run cache,id=a/link,target=/m)"
                printf 'FROM shop-base\nONBUILD %s\n' "$(run bind,source=home,target=/m)" > app/Dockerfile
                buildah build --format=docker -t hostile app >&2
                try hostile 'LABEL a=b'
                try hostile 'LABEL a=b' --allow=unsafe-build
                """#
            if try await laptop.asUser("buildah --version").output.contains("version 1.28") {
                try await expectEqual(
                    laptop.asUser(mounts).output,
                    "unsafe-build\nran\nunsafe-build\nunsafe-build\nstolen\n"
                )
            }

            let theft = "tar -cf ~/private.tar .env; echo FROM tarball:$HOME/private.tar > app/Dockerfile"
            let outside = try await laptop.asUser("cd shop; \(theft); \(buildah) sctl deploy -q")
            #expect(outside.errors.contains("rejected by policy"), "\(outside)")

            let secret = #"printf '    secrets: [key]\nsecrets: {key: {external: true}}\n' >> compose.yaml"#
            let endless = #"printf 'FROM shop-base\nRUN ["/busybox", "sleep", "600"]\n' > app/Dockerfile"#
            let refused = try await laptop.asUser("cd shop; \(secret); \(endless); \(buildah) timeout 100 sctl deploy")
            #expect(refused.errors.contains("key is not set") && refused.status != 124, "\(refused)")
        }
    }
}
