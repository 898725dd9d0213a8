# Helpers of the scripts. Sourced, not run.

# A warning of the compiler is an error here (Package.swift).
export STELLAR_STRICT=1
# Debug build flags for all scripts. Backtraces have symbol names even without debug information.
lean_build=(-debug-info-format none)

# help_if_requested "$@": on -h or --help, wherever it is, prints the comment at the top of the calling script and exits with
# 0. A script calls it before it does anything, and before it changes its directory.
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
