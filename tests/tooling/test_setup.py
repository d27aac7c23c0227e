"""What a first build meets: tools/setup.sh without root, and the search for Lua."""
import os
import pty
import shutil
import subprocess
from pathlib import Path

import pytest
from lib.cluster import ROOT, run_limited
from lib.report import WATCHDOG

QUESTION = "install them now"
ADVICE = "sudo apt-get update && sudo apt-get install -y --no-install-recommends absent-package"


def write_script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def link_programs(folder, names):
    folder.mkdir()
    for name in names.split():
        (folder / name).symlink_to(shutil.which(name))


def run_setup(tree, answer, sudo_status):
    """As an ordinary user, at a terminal if there is an answer. Scripts replace id and sudo, so
    nothing is installed. Returns the status, the messages and the arguments of sudo."""
    shutil.copytree(Path(ROOT, "tools"), tree / "tools")
    (tree / "tools/packages-build.txt").write_text("dpkg\nabsent-package\n")
    link_programs(tree / "bin", "cmake dirname dpkg-query grep sed sort")
    write_script(tree / "bin/id", "echo 1000")
    calls = tree / "calls"
    calls.touch()
    if sudo_status is not None:
        write_script(tree / "bin/sudo", f'echo "$@" >>{calls}; exit {sudo_status}')
    ours, theirs = os.pipe() if answer is None else pty.openpty()
    if answer is not None:
        os.write(ours, answer.encode())
    done = subprocess.run([tree / "tools/setup.sh", "build"], env={"PATH": f"{tree}/bin"},
                          stdin=subprocess.DEVNULL if answer is None else theirs, stderr=theirs,
                          timeout=WATCHDOG, check=False)
    os.write(theirs, b"THE END")
    said = ""
    while not said.endswith("THE END"):
        said += os.read(ours, 4096).decode()
    os.close(ours)
    os.close(theirs)
    return done.returncode, said, calls.read_text()


needs_dpkg = pytest.mark.skipif(not shutil.which("dpkg-query"), reason="there is no dpkg")


@needs_dpkg
def test_a_user_who_agrees_gets_the_missing_packages_by_sudo(tmp_path):
    status, said, calls = run_setup(tmp_path, "y\n", 0)
    assert (status, calls) == (0, f"{tmp_path}/tools/install-packages.sh absent-package\n")
    assert QUESTION in said
    assert ADVICE not in said


@needs_dpkg
@pytest.mark.parametrize(("answer", "sudo_status", "is_asked", "is_called"), [
    pytest.param("\n", 0, True, False, id="no answer means no"),
    pytest.param("\x04", 0, True, False, id="end of input"),
    pytest.param("yes\n", 1, True, True, id="sudo refuses"),
    pytest.param("y\n", None, False, False, id="no sudo"),
    pytest.param(None, 0, False, False, id="no terminal"),
])
def test_any_other_user_is_told_the_command(tmp_path, answer, sudo_status, is_asked, is_called):
    status, said, calls = run_setup(tmp_path, answer, sudo_status)
    assert (status, QUESTION in said, bool(calls)) == (1, is_asked, is_called)
    assert ADVICE in said


DEBIAN_LUA = Path("/usr/lib/x86_64-linux-gnu/liblua5.1.a")
needs_debian_lua = pytest.mark.skipif(not DEBIAN_LUA.exists(), reason=f"there is no {DEBIAN_LUA}")


def configure_with_lua(tree, module, headers, library, *objcopy_flags):
    """A project that sees only a copy of Debian's Lua under these names, and has no apt."""
    prefix = tree / "prefix"
    shutil.copytree("/usr/include/lua5.1", prefix / headers)
    (prefix / library).parent.mkdir(parents=True)
    run_limited(["objcopy", *objcopy_flags, DEBIAN_LUA, prefix / library]).check_returncode()
    (prefix / f"{module}.pc").write_text(
        f"Name: Lua\nDescription: Lua\nVersion: 5.1.5\nCflags: -I{prefix / headers}\n"
        f"Libs: -L{(prefix / library).parent} -llua\n")
    (tree / "use.c").write_text("#include <lua5.1/lua.h>\nint version = LUA_VERSION_NUM;\n")
    link_programs(tree / "bin", "mkdir")
    (tree / "CMakeLists.txt").write_text(f"""cmake_minimum_required(VERSION 4.4)
        project(use C)
        find_package(PkgConfig REQUIRED)
        set(ENV{{PKG_CONFIG_LIBDIR}} {prefix})
        set(ENV{{PATH}} {tree}/bin)
        set(CMAKE_FIND_USE_CMAKE_SYSTEM_PATH OFF)
        include({ROOT}/tools/lua.cmake)
        add_library(use STATIC use.c)
        target_link_libraries(use lua)""")
    return run_limited(["cmake", "-S", tree, "-B", tree / "build", "-G", "Ninja"])


@needs_debian_lua
@pytest.mark.parametrize("names", [("lua-5.1", "include/lua-5.1", "lib64/liblua-5.1.a"),
                                   ("lua51", "include/lua51", "lib/liblua51.a"),
                                   ("lua5.1", "include/lua5.1", "lib/lua5.1/liblua.a"),
                                   ("lua", "include", "lib/liblua.a")], ids=lambda names: names[0])
def test_lua_is_found_under_other_names(tmp_path, names):
    done = configure_with_lua(tmp_path, *names)
    assert f"Lua: {tmp_path}/prefix/{names[2]}," in done.stdout, done.stderr
    run_limited(["ninja", "-C", tmp_path / "build"]).check_returncode()
    assert "/prefix/" in os.path.realpath(tmp_path / "build/lua/include/lua5.1/lua.h")
    included = run_limited(["ninja", "-C", tmp_path / "build", "-t", "deps"]).stdout
    assert "/usr/include/lua" not in included
    assert "U script_lua_memcpy" in run_limited(["nm", tmp_path / "build/liblua_own.a"]).stdout


@needs_debian_lua
@pytest.mark.parametrize("library", [
    pytest.param(["lib/liblua.so"], id="shared"),
    pytest.param(["lib/liblua.a", "--redefine-sym=strtoul=__isoc23_strtoul"], id="other calls"),
    pytest.param(["lib/liblua.a", "--redefine-sym=lua_setfenv=lua_setuservalue"], id="newer")])
def test_an_unsuitable_lua_is_passed_over_and_the_remedy_is_named(tmp_path, library):
    done = configure_with_lua(tmp_path, "lua", "include", *library)
    assert done.returncode
    assert f"as {tmp_path}/build/lua/lua5.1_5.1.5.orig.tar.gz" in done.stderr
    assert "-DLUA_STATIC=FILE" in done.stderr
