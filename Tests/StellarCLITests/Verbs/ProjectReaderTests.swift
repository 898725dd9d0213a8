import StellarTestKit
import Testing

/// Runs sctl in a project whose files reach for others. `$HOME/project` is the project, and `$HOME/private` is not.
struct ProjectReaderTests {
    private func deploy(after script: String, _ options: String = "") async throws -> String {
        try await TemporaryDirectory.with { home in
            let setup = """
                export HOME=\(home) XDG_CONFIG_HOME=; cd; mkdir -p project private .config/stellar
                echo A=b | tee private/env > .config/stellar/login; touch private/Dockerfile
                echo 'services: {db: {image: db}}' > private/compose.yaml
                service() { echo "services: {web: {image: web, $1}}" > compose.yaml; echo "${2-}" >> compose.yaml; }
                cd project; service ''; \(script)
                "$0" --addr unix:///no-daemon deploy \(options) --dry-run
                """
            return try await ChildProcess.run("bash", ["-ec", setup, BuiltProduct.path("sctl")]).errors
        }
    }

    @Test(arguments: [
        "service 'env_file: ../private/env'",
        "service 'env_file: [{path: ../private/env, required: false}]'",
        "ln -s ../private/env .env",
        "echo COMPOSE_FILE=../private/compose.yaml > .env",
        "ln -s ../private/compose.yaml compose.override.yaml",
        "service '' 'include: [../private/compose.yaml]'",
        "service 'extends: {file: ../private/compose.yaml, service: db}'",
        #"service 'configs: [c]' 'configs: {c: {file: "${HOME}/private/env"}}'"#,
        "service 'secrets: [s]' 'secrets: {s: {file: ../private/env}}'",
        #"service 'volumes: ["../private/env:/env:ro"]'"#,
        "service 'build: ../private'",
        "service 'build: {additional_contexts: [a=../private]}'",
        "service 'build: {secrets: [s]}' 'secrets: {s: {file: ../private/env}}'",
        "service 'build: {ssh: [a=../private/env]}'",
        "export SSH_AUTH_SOCK=~/private/env; service 'build: {ssh: [default]}'",
        "service 'build: {context: ., dockerfile: ../private/Dockerfile}'",
        "service 'build: .'; ln -s ../private/Dockerfile .",
        "service 'build: .'; ln -s ../private/env .dockerignore",
        "service 'build: .'; touch Dockerfile; ln -s ../private/env Dockerfile.containerignore",
        "service 'build: {additional_contexts: [a=a]}'; mkdir a; ln -s ~/private/env a/.dockerignore",
        "cd; mv private .ssh; ln -s .ssh private; service 'env_file: .ssh/env'",
        "cd; service 'env_file: private/env'",
        "mkdir ~/.git; service 'env_file: ../private/env'",
    ])
    func outsidePathNeedsPermission(script: String) async throws {
        let refused = try await deploy(after: script)
        #expect(refused.contains("--allow 'path=") && !refused.contains("no-daemon"), "\(refused)")
        let allowed = try await deploy(after: script, "--allow path=$HOME/private")
        #expect(allowed.contains("no-daemon"), "\(allowed)")
    }

    @Test func consentHoldsOnlyForThatProjectAndPath() async throws {
        let first =
            "service 'env_file: ../private/env'; $0 -a unix:///no-daemon deploy --allow path=$HOME 2>/dev/null || true"
        try await expectValue(deploy(after: first)) { $0.contains("no-daemon") }
        for change in ["service 'build: ../private'", "cp -r . ../other; cd ../other"] {
            try await expectValue(deploy(after: "\(first); \(change)")) { $0.contains("--allow 'path=") }
        }
    }

    @Test(arguments: [
        ("true", "--env-file ../private/env"), ("true", "--env-file <(echo A=b)"),
        ("true", "-f compose.yaml -f ../private/compose.yaml"), ("export COMPOSE_FILE=../private/compose.yaml", ""),
        ("mkdir .git app; touch env; cd app; service 'env_file: ../env'", ""), ("touch .env; mkdir src; cd src", ""),
        ("d=$(mktemp -dp /dev/shm appXXXXXX); trap 'rm -r $d' EXIT; cd $d; touch env; service 'env_file: env'", ""),
    ])
    func ownChoicesNeedNoPermission(script: String, options: String) async throws {
        let errors = try await deploy(after: script, options)
        #expect(errors.contains("no-daemon"), "\(errors)")
    }

    @Test(arguments: [
        #"service 'configs: [c]' 'configs: {c: {file: "${HOME}/.config"}}'"#,
        "service 'env_file: ../.config/stellar/login'", "service 'build: ..'",
    ])
    func loginsAreNeverRead(script: String) async throws {
        let errors = try await deploy(after: script, "--allow path=/")
        #expect(errors.contains("where sctl keeps your logins"), "\(errors)")
    }

    @Test func sshKeyCannotNameSecondPath() async throws {
        let errors = try await deploy(
            after: "mkdir -p k,/etc; touch k,/etc/key; ln -s k,/etc/key id; service 'build: {ssh: [a=id]}'"
        )
        #expect(errors.contains("must not contain"), "\(errors)")
    }

    @Test(arguments: ["a.in", "link"])
    func preprocessedDockerfileIsRefused(name: String) async throws {
        let errors = try await deploy(after: "touch a.in; ln -s a.in link; service 'build: {dockerfile: \(name)}'")
        #expect(errors.contains("must not end in .in"), "\(errors)")
    }
}
