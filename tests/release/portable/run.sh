#!/bin/bash
# Build and test on Debian 13 and for arm64: tests/release/portable/run.sh [debian13] [arm64]
#
# Both happen in a Debian 13 root that debootstrap makes, so this machine's packages stay as they
# are. The root and its builds are kept in build-portable; remove that folder to start afresh.
# Needs root and micromamba. Ends with `N passed, N failed, N skipped`.
set -u
cd "$(dirname "$0")/../../.." || exit
root=$PWD/build-portable/debian13
toolchain=$PWD/build-portable/toolchain # at the same path in the root
parts=" ${*:-debian13 arm64} "
passed=0 failed=0

if [ "$(id -u)" -ne 0 ]; then
    echo "skipped: only root can make a system in a directory"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi
# The mounts below exist only in this namespace.
[ -n "${PORTABLE_UNSHARED:-}" ] || PORTABLE_UNSHARED=1 exec unshare --mount tests/release/portable/run.sh "$@"

log=$(mktemp)
trap 'rm -f "$log"' EXIT

# check CLAIM COMMAND...
check() {
    local claim=$1 started=$SECONDS
    shift
    if "$@" >"$log" 2>&1; then
        passed=$((passed + 1))
        echo "ok: $claim ($((SECONDS - started)) s)"
    else
        failed=$((failed + 1))
        echo "FAILED: $claim"
        tail -n 60 "$log" | cut -c 1-300 | sed 's/^/    /'
        return 1
    fi
}

# The default optimisation, on which gcc's warnings depend, without the debug information.
inside() {
    chroot "$root" env -i -C /source "PATH=$toolchain/bin:/usr/sbin:/usr/bin" \
        ${http_proxy:+"http_proxy=$http_proxy"} CMAKE_BUILD_TYPE=None CFLAGS=-O2 CXXFLAGS=-O2 "$@"
}

make_root() {
    if [ ! -e "$root.complete" ]; then
        rm -rf "$root" "$toolchain" && mkdir -p "$root" &&
            debootstrap --variant=minbase --include=make trixie "$root" &&
            tools/toolchain.sh "$toolchain" &&
            touch "$root.complete" || return
    fi
    cp /etc/resolv.conf /etc/hosts "$root/etc/" &&
        mkdir -p "$root/source" "$root$toolchain" &&
        mount --bind -o ro "$toolchain" "$root$toolchain" &&
        mount --bind -o ro . "$root/source" &&
        mount -t proc proc "$root/proc" &&
        inside make setup
}

# unit_tests BUILD PATTERN
unit_tests() {
    inside ctest --test-dir "$1" --tests-regex "$2" --no-tests=error --parallel "$(nproc)" \
        --output-on-failure
}

on_debian13() {
    check "make builds on Debian 13" inside make build BUILD=/build || return
    check "the main job runs there, plain and encrypted, also on data from this machine's build" \
        tests/release/portable/main_job.py "$root"
    check "make deb and make tarball work there" inside make deb tarball BUILD=/build PROFILE=no
    check "the unit tests compile there" inside ninja --quiet -k 0 -C /build || return
    check "the unit tests of numbers, scripts, the store and HTTP pass there" \
        unit_tests /build '^(base_(f80|exact)_|script_|store_|frontend_admin_|wire_http_)'
}

on_arm64() {
    local tests=(base_f80_test base_exact_test base_fiber_test script_tests kv_redis_scripts_test kv_redis_golden_test)
    check "a cross compiler and the arm64 libraries install" inside tests/release/portable/sysroot.sh || return
    check "cmake configures for arm64" inside cmake -S . -B /build-arm64 -G Ninja \
        --toolchain tests/release/portable/arm64.cmake || return
    check "the unit tests of numbers, scripts and replies build for arm64" \
        inside ninja -C /build-arm64 "${tests[@]}" || return
    check "the unit tests of numbers, scripts and replies pass under qemu-user" \
        unit_tests /build-arm64 "^($(IFS='|' && echo "${tests[*]%_tests}"))"
    check "the program builds for arm64" inside ninja -C /build-arm64 quorate || return
    check "the main job runs under qemu-user, also on data from this machine's build" \
        tests/release/portable/main_job.py "$root" arm64
}

if check "debootstrap makes a Debian 13, and make setup installs what building needs" make_root; then
    [[ $parts != *" debian13 "* ]] || on_debian13
    [[ $parts != *" arm64 "* ]] || on_arm64
fi
echo "$passed passed, $failed failed, 0 skipped"
[ "$failed" -eq 0 ]
