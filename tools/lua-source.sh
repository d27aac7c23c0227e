#!/bin/sh
# tools/lua-source.sh DIR: writes Lua's source to DIR/src, and its unchanged headers to DIR/headers.
# tools/lua.cmake runs it.
# The archive comes from the mirror that apt has for Debian's Lua, unless it is in DIR already.
set -eu
mkdir -p "$1"
cd "$1"
archive=lua5.1_5.1.5.orig.tar.gz
sha256=2640fc56a795f29d28ef15e13c34a47e223960b0240e8cb0a82d9b0738695333

is_intact() {
    [ -f $archive ] && echo "$sha256  $archive" | sha256sum --check --status
}

download() {
    command -v apt-get >/dev/null || return 1
    package=$(apt-get download --print-uris liblua5.1-0-dev | cut -d "'" -f 2)
    [ -n "$package" ] && rm -f $archive &&
        /usr/lib/apt/apt-helper -qq download-file "${package%/*}/$archive" $archive SHA256:$sha256
}

if ! is_intact && ! { download && is_intact; }; then
    echo "lua-source: cannot download Lua 5.1.5. On Debian, run apt-get update. Otherwise save" >&2
    echo "lua-source: https://www.lua.org/ftp/lua-5.1.5.tar.gz as $PWD/$archive" >&2
    echo "lua-source: (SHA-256 $sha256)" >&2
    exit 1
fi
tar --extract --file $archive --no-same-owner --strip-components=1 lua-5.1.5/src
mkdir -p headers
cp src/lua.h src/luaconf.h src/lualib.h src/lauxlib.h headers/

# Debian's fix of a stack overflow in vararg functions. Step counts depend on it.
sed -i '/^int luaD_precall/,/^}/ s/luaD_checkstack(L, p->maxstacksize/& + p->numparams/' src/ldo.c
# Our operators need the interpreter, also when constants are folded.
sed -i 's/constfolding (/&lua_State *L, /; s/constfolding(/&fs->L, /' src/lcode.c
printf '%s\n' '#ifdef __aarch64__' '#include "model/script/operators.h"' '#endif' >>src/luaconf.h
