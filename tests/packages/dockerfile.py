"""Builds the last stage of a Dockerfile into a folder, with a chroot in place of a Docker engine.

debootstrap stands in for the base image. The steps that download are kept in `.tools/`.
"""

import dataclasses
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# Packages that the machine already has are not unpacked. Ubuntu knows no mirror of Debian.
BASE = r"""
. scripts/internal/tools.sh
debian_packages .tools/debootstrap debootstrap debian-archive-keyring e2fsprogs
unpacked=$PWD/.tools/debootstrap/root
PATH=$PATH:/usr/sbin:$unpacked/usr/sbin:$unpacked/sbin:$unpacked/usr/bin
[ ! -d "$unpacked/usr/share/debootstrap" ] || export DEBOOTSTRAP_DIR=$unpacked/usr/share/debootstrap
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
[ -e $keyring ] || keyring=$unpacked$keyring
mirror="$(apt-get indextargets --no-release-info --format '$(REPO_URI)' |
    grep -m 1 '/debian/$' || true)"
debootstrap --variant=minbase --keyring="$keyring" "$1" "$2" ${mirror:+"$mirror"}
rm -f "$2"/var/cache/apt/archives/*.deb
"""

# A step downloads in the way that this machine does.
STEP = r"""
root=$1
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount -t tmpfs tmpfs "$root/tmp"
cp /etc/hosts /etc/resolv.conf "$root/etc"
cp "$2" "$root/tmp/authorities.pem"
apt-config dump Acquire >"$root/tmp/apt.conf"
export PIP_CERT=/tmp/authorities.pem APT_CONFIG=/tmp/apt.conf
exec chroot "$root" /bin/sh -c "$3"
"""


@dataclasses.dataclass
class Image:
    """The files of an image, and the settings with which an engine starts it."""

    root: pathlib.Path
    env: dict = dataclasses.field(default_factory=lambda: {"PATH": PATH, "HOME": "/root"})
    workdir: str = "/"
    port: str = ""
    health_check: str = ""
    entrypoint: list = dataclasses.field(default_factory=list)


def run(*words, **how):
    done = subprocess.run(words, check=False, capture_output=True, text=True, **how)
    assert done.returncode == 0, done.stdout + done.stderr


def last_stage(dockerfile):
    """Its instructions, each with the rest of its line."""
    text = re.sub(r"(?m)^#.*\n", "", dockerfile.read_text()).replace("\\\n", "")
    return [line.split(None, 1) for line in text[text.rindex("\nFROM ") :].splitlines() if line]


def apply(image, context, program, instruction, rest):
    """Carries out an instruction. An unknown one fails, so that none is passed over."""
    match [instruction, *rest.split()]:
        case ["FROM", base]:
            release = re.fullmatch(r"debian:(\w+)-slim", base)[1]
            run("unshare", "--mount", "bash", "-ec", BASE, "bash", release, image.root, cwd=ROOT)
        case ["RUN", *_]:
            passed = re.compile(r"(?i)PIP_INDEX_URL|\w+_proxy")
            env = {name: it for name, it in os.environ.items() if passed.fullmatch(name)}
            authorities = ssl.get_default_verify_paths().cafile
            step = ["bash", "-ec", STEP, "bash", image.root, authorities, rest]
            run("unshare", "--mount", *step, env=env | image.env)
        case ["COPY", "--from=program", "/usr/bin/zonemq", target]:
            shutil.copy(program, f"{image.root}{target}")
        case ["COPY", source, target]:
            pathlib.Path(f"{image.root}{target}").parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(context / source, f"{image.root}{target}")
        case ["ENV", *_]:
            image.env |= dict(it.split("=", 1) for it in shlex.split(rest))
        case ["WORKDIR", folder]:
            pathlib.Path(f"{image.root}{folder}").mkdir(parents=True, exist_ok=True)
            image.workdir = folder
        case ["EXPOSE", port]:
            image.port = port
        case ["HEALTHCHECK", *_]:
            image.health_check = rest.split(" CMD ", 1)[1]
        case ["ENTRYPOINT", *_]:
            image.entrypoint = json.loads(rest)
        case _:
            raise NotImplementedError(f"{instruction} {rest}")


def with_downloads(context):
    """The image after its last step that downloads, and the remaining steps."""
    steps = last_stage(context / "Dockerfile")
    downloads = 1 + max(at for at, (_, rest) in enumerate(steps) if " install " in rest)
    copied = [(context / it.split()[0]).read_text() for by, it in steps[:downloads] if by == "COPY"]
    recipe = hashlib.sha256(repr([BASE, STEP, steps[:downloads], copied]).encode()).hexdigest()
    kept = ROOT / ".tools" / f"image-{context.name}"
    is_kept = (kept / recipe).exists()
    if not is_kept:
        run("rm", "-rf", "--one-file-system", kept)
        kept.mkdir(parents=True)
    image = Image(kept / "root")
    for instruction, rest in steps[:downloads]:
        if not is_kept or instruction not in ("FROM", "RUN", "COPY"):
            apply(image, context, None, instruction, rest)
    (kept / recipe).touch()
    return image, steps[downloads:]


def build(context, program, root):
    """Builds the image into the new folder `root`. `program` stands for the stage of that name."""
    image, steps = with_downloads(context)
    run("cp", "--archive", image.root, root)
    image.root = root
    for step in steps:
        apply(image, context, program, *step)
    return image
