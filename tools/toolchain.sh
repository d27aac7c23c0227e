#!/bin/sh
# tools/toolchain.sh DIR: installs GCC 16 and CMake 4.4 from conda-forge, for a system whose own are
# older. Needs micromamba. Afterwards, put DIR/bin first on PATH.
set -eu
dir=$(realpath -m "$1")
machine=$(uname -m)
case $machine in x86_64) platform=64 ;; *) platform=$machine ;; esac

# Separate environments: the compiler searches its own for headers, and CMake's has libraries.
micromamba create -qy -p "$dir/gcc" -c conda-forge "gxx_impl_linux-$platform=16"
micromamba create -qy -p "$dir/cmake" -c conda-forge cmake=4.4

# The program uses Debian's headers and libraries. So the compiler loses those of conda-forge, and
# the run-time search path that it would write into the program.
micromamba remove -qy --force -p "$dir/gcc" "sysroot_linux-$platform" libzlib zstd
sed -i 's/%{!static:-rpath [^}]*}//' "$dir"/gcc/lib/gcc/*/*/specs
flags="--sysroot=/ -idirafter /usr/include/$machine-linux-gnu -B/usr/lib/$machine-linux-gnu"
mkdir -p "$dir/bin"
for name in cc c++ gcc g++; do
    printf '#!/bin/sh\nexec "%s" %s "$@"\n' \
        "$dir/gcc/bin/$machine-conda-linux-gnu-$name" "$flags" >"$dir/bin/$name"
    chmod +x "$dir/bin/$name"
done
ln -sf "$dir"/cmake/bin/cmake "$dir"/cmake/bin/cpack "$dir"/cmake/bin/ctest "$dir/bin"
