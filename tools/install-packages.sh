#!/bin/sh
# tools/install-packages.sh PACKAGE...: as root, install Debian packages, and start no service that
# comes along, now or at boot. tools/setup.sh runs it.
set -eu

# Debian asks policy-rc.d before it starts a service; 101 says no. What was there before comes back.
policy=/usr/sbin/policy-rc.d
saved=""
restore() {
    if [ -n "$saved" ]; then mv -f "$saved" "$policy"; else rm -f "$policy"; fi
}
if [ -e "$policy" ] || [ -L "$policy" ]; then
    saved="$policy.quorate-saved"
    mv -f "$policy" "$saved"
fi
trap restore EXIT
trap 'exit 130' INT TERM
printf '#!/bin/sh\nexit 101\n' >"$policy"
chmod 755 "$policy"

echo "setup: installing $*"
export DEBIAN_FRONTEND=noninteractive
apt-get update -q
apt-get install -y -q --no-install-recommends "$@"

# Packages are enabled at boot as they are set up, whatever policy-rc.d says.
if command -v systemctl >/dev/null; then
    for unit in $(dpkg -L "$@" |
        sed -n 's|.*/lib/systemd/system/\([^@/]*\.service\)$|\1|p' | sort -u); do
        systemctl --quiet disable "$unit"
    done
fi
