#!/usr/bin/env bash
# test-embedding.sh: builds the StellarCore programs of Examples/Embedding as a package that depends on Stellar, and checks
# their output. The suites named *ExampleProgramTests run the other programs. Also checks that each Swift code block in the
# README and the libraries' documentation matches a snippet from that package.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
failures=0

# Extract the snippets, which are the lines between "// snippet: NAME" and "// snippet: end". Remove the opening marker's
# indentation from each line, and end each snippet with a line that contains a form feed.
snippets=$(awk '
    /^ *\/\/ snippet: end$/ {inside = 0; print "\f"; next}
    /^ *\/\/ snippet: / {inside = 1; match($0, /^ */); width = RLENGTH; next}
    inside {print substr($0, 1, width) ~ /^ *$/ ? substr($0, width + 1) : $0}
' Examples/Embedding/Sources/*/*.swift)
for document in Sources/*/*.docc/*.md README.md; do
    blocks=$(awk '/^```swift$/ {inside = 1; next} inside && /^```$/ {inside = 0; print "\f"; next} inside' "$document")
    number=0
    while IFS= read -r -d $'\f' block; do
        block=${block#$'\n'}
        number=$((number + 1))
        if [[ $'\n\f\n'$snippets == *$'\f\n'"$block"$'\f'* ]]; then
            echo "ok    Swift block $number of $document"
        else
            echo "FAIL  Swift block $number of $document is not a snippet of Examples/Embedding:"
            sed 's/^/    /' <<< "$block"
            failures=1
        fi
    done <<< "$blocks"
done
[ $failures = 0 ] || exit 1

# SwiftPM has stricter rules for a dependency on a tag than for one on a path.
work=$PWD/.build-examples/tagged
rm -rf "$work"
mkdir -p "$work/stellar" "$work/user/Sources/CSQLite"
cp -r Package.swift Sources Tests Tools "$work/stellar"
(
    cd "$work/stellar"
    export GIT_CONFIG_GLOBAL=/dev/null
    git init -q -b main && git add . && git -c user.name=test -c user.email=test@localhost commit -qm release && git tag 0.6.0
)
cp -r Examples/Embedding/Sources "$work/user"
dependency="url: \"file://$work/stellar\", .upToNextMinor(from: \"0.6.0\")"
# The tag names another commit in each run, so SwiftPM must not remember it.
user=(--package-path "$work/user" --security-path "$work/security")
downloads() { find "$work/user/.build/checkouts" -mindepth 1 -maxdepth 1 -printf '%f\n' | sort | xargs; }
build() { swift build "${user[@]}" -debug-info-format none --disable-index-store -Xswiftc -warnings-as-errors "$@"; }

# A user of StellarCore. Its target with a common name must not conflict with one of Stellar's.
echo 'module CSQLite {}' > "$work/user/Sources/CSQLite/module.modulemap"
cat > "$work/user/Package.swift" << END
// swift-tools-version: 6.2
import PackageDescription
let package = Package(
    name: "user",
    dependencies: [.package($dependency, traits: [])],
    targets: [.systemLibrary(name: "CSQLite")]
        + [("Embedding", "StellarCore"), ("AppInCode", "StellarCore"), ("LoadCompose", "StellarCompose")].map {
            .executableTarget(name: \$0, dependencies: [.product(name: \$1, package: "stellar")])
        }
)
END
for program in Embedding AppInCode; do quietly build --product $program; done
check "a user of StellarCore downloads no other package" test "$(downloads)" = stellar
check "another library names the trait that it needs" refused 'Add traits: ["Libraries"]' build --product LoadCompose

# A user of MergedProject.
sed -i 's/traits: \[\]/traits: ["Compose"]/; s/"LoadCompose"/"PrintCompose"/' "$work/user/Package.swift"
quietly retry swift package "${user[@]}" resolve
quietly build --product PrintCompose
check "the trait Compose brings one package" test "$(downloads)" = "stellar swift-system"
printer=$work/user/.build/debug/PrintCompose
check "the trait Compose links no OpenSSL" test -z "$(readelf -d "$printer" | grep -E 'libssl|libcrypto')"
mkdir "$work/shop"
echo 'services: {web: {image: "nginx:${TAG:-1}", cpuset: "0", ports: ["8080:80"]}}' > "$work/shop/compose.yaml"
check "it prints a project that Stellar cannot run" test "$(TAG=2 "$printer" "$work/shop" |
    jq -r '.services.web as $web | "\(.name) \($web.image) \($web.cpuset) \($web.ports[0].published)"')" = "shop nginx:2 0 8080"

# A user of the other libraries.
sed "s|name: \"stellar\", path: \"../..\"|$dependency|" Examples/Embedding/Package.swift > "$work/user/Package.swift"
quietly retry swift package "${user[@]}" resolve
check "the libraries bring no package that only the programs need" test "$(downloads)" = "stellar swift-async-algorithms swift-atomics \
swift-collections swift-log swift-nio swift-protobuf swift-service-lifecycle swift-subprocess swift-system"

# expect NAME STATUS EXPECTED PROGRAM ARGUMENT...: runs an example program, and checks its exit status and its combined
# stdout and stderr.
expect() {
    local name=$1 status=$2 expected=$3 output got=0
    local program=$work/user/.build/debug/$4
    shift 4
    output=$("$program" "$@" 2>&1) || got=$?
    if [ "$got" = "$status" ] && [ "$output" = "$expected" ]; then
        echo "ok    $name"
    else
        echo "FAIL  $name: status $got, expected $status"
        diff <(echo "$expected") <(echo "$output") | sed 's/^/    /' || true
        failures=1
    fi
}

cd Examples/Embedding

expect "the example of the README is placed and scaled" 0 "example.redis.0 runs on ctr-00
ctr-00: keep example.redis.0
ctr-01: create example.redis.1
ctr-02: create example.redis.2" Embedding ../example.conf

expect "a file with three mistakes" 1 'broken.conf:7:13: services[0].instances: unknown field in a service; use "replicas"
broken.conf:10:21: services[1].name: invalid name "Web": use a-z, 0-9 and hyphens, and do not start or end with a hyphen; did you mean "web"?
broken.conf:13:64: services[1].endpoints[0].port: invalid value 70000: expected a port (1-65535)' Embedding broken.conf

expect "a missing file" 1 "cannot open missing.conf: No such file or directory" Embedding missing.conf

expect "an app in code" 0 '{
    "name": "shop",
    "services": [
        {
            "name": "web",
            "image": "registry.example.com/shop/web:1.4",
            "process": {
                "user": "nobody",
                "env": ["MODE=production"]
            },
            "endpoints": [
                {
                    "service": "www",
                    "protocol": "tcp",
                    "port": 8080
                }
            ],
            "replicas": 3,
            "placement_preference": {
                "max_replicas_per_node": 2
            },
            "restart": {
                "condition": "on-failure",
                "max_retries": 5,
                "delay": "1s",
                "max_delay": "1m0s"
            },
            "reservations": {
                "cpu": "500m",
                "memory": 1073741824
            }
        }
    ]
}

ctr-01 runs 2 replicas
restart 1.2 seconds after the start' AppInCode

[ $failures = 0 ]
