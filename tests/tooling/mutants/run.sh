#!/bin/bash
# Every planted mistake is caught: those of the simulator's table by tools/mutants.py, those of the
# protocol cores by their own unit tests. Arguments go to tools/mutants.py. By default the rows that
# need real nodes are left to the suite in processes/.
set -u
cd "$(dirname "$0")/../../.." || exit 1
programs=(core_mutants_test ring_mutants_test swim_mutants_test pbft_mutants_test ledger_mutants_test
    paxos_model_test auth_mutants_test coordinator_mutants_test)
passed=0 failed=0

count() {
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)) && echo "FAILED: $*"; fi
}

count tools/mutants.py --kinds scenario,unit "$@"
flock build-mutants ninja -C build-mutants "${programs[@]}" >/dev/null || exit 1
for program in "${programs[@]}"; do count "build-mutants/$program"; done
echo "$passed passed, $failed failed, 0 skipped"
[ "$failed" -eq 0 ]
