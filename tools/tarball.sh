#!/bin/sh
# tools/tarball.sh BUILD OUT: an archive in OUT that needs no other package: the program with every library
# but glibc's, and their licences. Runs where glibc is as new as here.
set -eu
cd "$(dirname "$0")/.."
build=$1
out=$2
ninja -C "$build" quorate_portable >/dev/null
version=$(sed -n 's/^set(CPACK_PACKAGE_VERSION "\(.*\)")$/\1/p' "$build/CPackConfig.cmake")
name="quorate-$version-linux-$(uname -m)"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
top="$stage/$name"

DESTDIR='' cmake --install "$build" --prefix "$top" >/dev/null
install -s "$build/quorate_portable" "$top/bin/quorate"
mkdir -p "$top/lib/quorate" "$top/share/doc/quorate/libraries"

# Which package a file is of, for its licence: those of Lua and of Debian 12's llhttp are inside the program.
licence() {
    package=$(dpkg-query -S "*/$1" | sed "/^libx*32/d; s/[:,].*//; q")
    cp "/usr/share/doc/$package/copyright" "$top/share/doc/quorate/libraries/$package"
}
licence liblua5.1.a
[ ! -e /usr/share/llhttp/llhttp.c ] || licence llhttp.c
for library in $(ldd "$build/quorate_portable" | awk '$2 == "=>" {print $3}'); do
    case ${library##*/} in libc.so.* | libm.so.* | libpthread.so.* | libdl.so.* | librt.so.*) continue ;; esac
    install -s -m 644 "$library" "$top/lib/quorate/"
    licence "${library##*/}" # by soname: a newer compiler may have brought its own C++ library
done

rm -f "$out"/quorate-*.tar.gz
tar -C "$stage" --owner=0 --group=0 --sort=name -czf "$out/$name.tar.gz" "$name"
echo "$out/$name.tar.gz"
