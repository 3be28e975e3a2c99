#!/usr/bin/env bash
# Prints the path of a Chromium: the one of the machine, or else Debian's, unpacked into the folder
# that is given. Only if that does not start, and only for root, Debian's is installed.
#
#     tests/browser/chromium.sh .tools/chromium
set -euo pipefail

for name in chromium chromium-browser google-chrome; do
    if command -v "$name"; then exit; fi
done

mkdir -p "$1"
folder="$(cd "$1" && pwd)"
starts() { "$folder/chromium" --version >/dev/null 2>&1; }

# Libraries and fonts are those unpacked here, then those of the machine.
wrap() {
    local libraries
    libraries="$(find "$folder/root" -name '*.so*' -path '*linux-gnu*' -printf '%h\n' | sort -u | paste -sd:)"
    cat >"$folder/fonts.conf" <<XML
<?xml version="1.0"?>
<!DOCTYPE fontconfig SYSTEM "fonts.dtd">
<fontconfig>
  <dir>$folder/root/usr/share/fonts</dir>
  <dir>/usr/share/fonts</dir>
  <alias><family>sans</family><prefer><family>DejaVu Sans</family></prefer></alias>
  <alias><family>sans-serif</family><prefer><family>DejaVu Sans</family></prefer></alias>
  <cachedir>$folder/fonts</cachedir>
</fontconfig>
XML
    cat >"$folder/chromium" <<SH
#!/bin/sh
export LD_LIBRARY_PATH="$libraries"
export FONTCONFIG_FILE="$folder/fonts.conf"
exec "$folder/root/usr/lib/chromium/chromium" "\$@"
SH
    chmod +x "$folder/chromium"
}

if ! starts; then
    { "$(dirname "$0")/../debian-packages.sh" "$folder" chromium && wrap; } >&2 || true
    if ! starts; then
        [ "$(id -u)" = 0 ] || {
            echo "chromium.sh: no Chromium; on Debian: apt install chromium" >&2
            exit 1
        }
        { apt-get -qq update && apt-get -qq install --yes --no-install-recommends chromium; } >&2
        command -v chromium
        exit
    fi
fi
echo "$folder/chromium"
