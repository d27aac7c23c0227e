#!/bin/bash
# Runs in the Debian 13 root of run.sh. Installs the cross compiler and qemu-user there, and unpacks
# the arm64 libraries of tools/packages-build.txt into /arm64.
set -eu
list=tools/packages-build.txt
! cmp -s "$list" /arm64/packages.txt || exit 0

apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
    clang-22 g++-aarch64-linux-gnu qemu-user # Clang takes the linker and the C++ library from g++

# An apt with a state of its own, which takes nothing for installed.
state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
mkdir -p "$state/lists/partial" "$state/archives/partial"
touch "$state/status"
apt=(apt-get -q -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root
    -o "Dir::State=$state" -o "Dir::State::status=$state/status" -o "Dir::Cache=$state")
mapfile -t libraries < <(sed -n 's/^13: //; /^z\?lib.*-dev$/p' "$list")
"${apt[@]}" update
"${apt[@]}" install -y --download-only --no-install-recommends libc6-dev "${libraries[@]}"

rm -rf /arm64
mkdir /arm64
for package in "$state"/archives/*.deb; do dpkg-deb --extract "$package" /arm64; done
ln -sT usr/lib /arm64/lib
cp "$list" /arm64/packages.txt
