# Functions shared by the scripts. Source this file instead of running it.
# shellcheck shell=bash disable=SC2034 # The scripts that source this file use its variables.

# The build whose modules the checks and generators read. The test runner sets it to the one that it tests.
: "${STELLAR_BUILD:=.build/debug}"

# In a release, the dependencies need the workaround that Package.swift explains at `noTailCalls`, too.
no_tail_calls=(-Xcc -Xclang -Xcc -default-function-attr -Xcc -Xclang -Xcc disable-tail-calls=true)

# swift_build DIRECTORY ARGUMENT...: runs `swift build` with DIRECTORY for its files, and treats warnings as errors.
# With jemalloc and transparent huge pages, the compiler is a tenth faster. Debug information is slow to build, and backtraces
# have function names without it.
swift_build() {
    [ -d "$1/checkouts" ] || retry swift package --scratch-path "$1" resolve || return
    LD_PRELOAD=$(ls /usr/lib/"$(uname -m)"-linux-gnu/libjemalloc.so.2 2> /dev/null || true) MALLOC_CONF=thp:always \
        swift build -debug-info-format none -Xswiftc -warnings-as-errors --scratch-path "$@"
}

# commit_object DIRECTORY: compiles the commit that --version reports into an object file for the linker, and prints its path.
# The path contains the commit, because SwiftPM links again only if an argument has changed.
commit_object() {
    local commit object
    commit=$(scripts/build/commit.sh)
    object=$1/commit-$commit.o
    echo "const char *stellar_commit(void) { return \"$commit\"; }" | clang -c -fPIC -x c -o "$object" - && echo "$object"
}

# retry COMMAND...: runs a download up to three times, until it succeeds.
retry() {
    local pause
    for pause in 5 20; do
        "$@" && return
        echo "the download failed; trying again in $pause seconds" >&2
        sleep $pause
    done
    "$@"
}

# help_if_requested "$@": if any argument before `--` is -h or --help, prints the calling script's header comment and exits
# with status 0. Call it first, before the script changes directory.
help_if_requested() {
    local word
    for word in "$@"; do
        case $word in -h | --help) ;; --) return 0 ;; *) continue ;; esac
        awk 'NR == 1 {next} !/^#/ {exit} {sub(/^# ?/, ""); print}' "$0"
        exit 0
    done
}

# quietly COMMAND...: shows the output of the command only if it fails. Returns its status.
quietly() {
    local output status=0
    output=$("$@" 2>&1) || status=$?
    [ $status = 0 ] || printf '%s\n' "$output" >&2
    return $status
}

# project_files PATTERN...: lists the matching files in the working tree, including those that git does not track yet.
project_files() {
    local file
    git ls-files --cached --others --exclude-standard "$@" | while IFS= read -r file; do [ ! -f "$file" ] || echo "$file"; done
}

# Prints the compiler flags that locate the C modules of $STELLAR_BUILD, one per line.
module_map_flags() {
    local map
    for map in $(find Sources "${STELLAR_BUILD%/*}/checkouts/" -name module.modulemap -path '*Sources/*') "$STELLAR_BUILD"/*.build/module.modulemap; do
        [ ! -e "$map" ] || printf '%s\n' -Xcc "-fmodule-map-file=$(realpath "$map")"
    done
}

# Prints the URL of the Debian mirror that apt is configured with. It also works before the first `apt-get update`.
debian_mirror() {
    apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Identifier: Packages' | grep -E '/debian/?$' | sed -n 1p
}

# has TEXT COMMAND...: checks that the command succeeds and prints TEXT.
has() {
    local output
    output=$("${@:2}" 2>&1) && [[ $output == *"$1"* ]] || { printf 'expected "%s" from %s:\n%s\n' "$1" "${*:2}" "$output"; return 1; }
}

# refused TEXT COMMAND...: checks that the command fails and prints TEXT.
refused() {
    local output
    ! output=$("${@:2}" 2>&1) && [[ $output == *"$1"* ]] ||
        { printf 'expected a failure with "%s" from %s:\n%s\n' "$1" "${*:2}" "$output"; return 1; }
}

# eventually COMMAND...: retries the command for up to five minutes. If it never succeeds, this prints its last output.
eventually() {
    local end=$((SECONDS + 300)) output
    until output=$("$@" 2>&1); do
        [ $SECONDS -lt $end ] || { printf 'timed out: %s\n%s\n' "$*" "$output"; return 1; }
        sleep 0.5
    done
}

# check WHAT COMMAND...: runs one test. If it fails, this prints its output and increments `failures`.
check() {
    local what=$1 suite=${0##*/test-} output
    shift
    if output=$("$@" 2>&1); then
        echo "ok    ${suite%.sh}: $what"
    else
        echo "FAIL  ${suite%.sh}: $what"
        sed 's/^/    /' <<< "$output"
        failures=$((failures + 1))
    fi
}
