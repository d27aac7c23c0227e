#!/bin/sh
# tools/setup.sh LIST...: make sure that what each tools/packages-LIST.txt
# names is installed. As root it installs what is missing, by apt, and no service that comes along is
# started, now or at boot. To a user with sudo at a terminal it offers the same; to any other user it
# names the packages and the command. Does nothing, quickly, when all is there; a command of a package's
# name that came from elsewhere will do.
set -eu
cd "$(dirname "$0")/.."

# needs TOOL VERSION REMEDY: Debian has no package of that version.
needs() {
    found=$("$1" --version 2>/dev/null | sed -n '1s/.* \([0-9]*\.[0-9.]*\).*/\1/p')
    printf '%s\n' "$2" "$found" | sort --version-sort --check=quiet && return
    echo "setup: Quorate needs $1, version $2 or newer, and this system has ${found:-none}. $3" >&2
    exit 1
}

# Python packages come from PyPI, into a virtual environment that needs no root.
make_venv() {
    wanted=$(cat .python-version tools/requirements-test.txt)
    [ "$wanted" != "$(cat build-venv/installed 2>/dev/null)" ] || return 0
    rm -rf build-venv
    version=$(cat .python-version)
    needs "python$version" "$version" "Only the tests need it."
    echo "setup: installing tools/requirements-test.txt into build-venv"
    "python$version" -m venv build-venv
    build-venv/bin/pip install -q --disable-pip-version-check -r tools/requirements-test.txt
    echo "$wanted" >build-venv/installed
}

lists=" $* "
finish() {
    needs cmake 4.4 "tools/toolchain.sh installs it, with GCC 16."
    case $lists in *" quick "*) make_venv ;; esac
    exit 0
}

# Debian 13's packages for every Debian after 12; Debian 12's for other systems.
release=12
if grep -qsx ID=debian /etc/os-release && ! grep -qx 'VERSION_ID="12"' /etc/os-release; then release=13; fi

packages=""
for list in "$@"; do
    packages="$packages $(sed "s/#.*//; s/^$release: //; /^[0-9]*: /d" "tools/packages-$list.txt")"
done
if ! command -v dpkg-query >/dev/null; then
    echo "setup: this system has no dpkg; install the equivalents of: $(echo $packages)" >&2
    finish
fi

missing=""
for package in $packages; do
    status=$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null || true)
    [ "$status" = installed ] || command -v "$package" >/dev/null || missing="$missing $package"
done
[ -n "$missing" ] || finish

is_sudo_accepted() {
    [ -t 0 ] && [ -t 2 ] && command -v sudo >/dev/null || return 1
    printf 'setup: install them now, with sudo and apt-get? [y/N] ' >&2
    read -r answer || return 1
    case $answer in [yY] | [yY][eE][sS]) ;; *) return 1 ;; esac
}

if [ "$(id -u)" -eq 0 ]; then
    tools/install-packages.sh $missing
    finish
fi

# Only apt runs as root: build-venv must belong to the user, and root's PATH may lack the toolchain.
echo "setup: these packages are missing:$missing" >&2
if is_sudo_accepted && sudo "$PWD/tools/install-packages.sh" $missing; then finish; fi
echo "setup: install them with" >&2
echo "    sudo apt-get update && sudo apt-get install -y --no-install-recommends$missing" >&2
exit 1
