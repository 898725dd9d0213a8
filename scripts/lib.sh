# Functions shared by the scripts. Source this file instead of running it.

# Treat compiler warnings as errors (see Package.swift).
export STELLAR_STRICT=1
# Debug build flags for all scripts. Backtraces have symbol names even without debug information.
lean_build=(-debug-info-format none)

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
