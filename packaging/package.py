"""Builds packages of zonemq: a tarball, a Debian package, wheels, npm packages and an image.

Usage: package.py FOLDER PROGRAM [STATIC] [--simulator SIMULATOR]

PROGRAM needs the libraries of its system, and STATIC none: it is for Linux systems without glibc.
SIMULATOR gets packages of its own, which are called zonemq-sim.
"""

import argparse
import base64
import dataclasses
import gzip
import hashlib
import io
import json
import pathlib
import platform
import re
import subprocess
import tarfile
import tempfile
import zipfile

from licenses import third_party

HERE = pathlib.Path(__file__).parent
ABOUT = "Replicated message queue with the APIs of Amazon SQS and Amazon SNS"
LICENSE = "Apache-2.0"
SIMULATOR = "zonemq-sim"
ABOUT_SIMULATOR = "Deterministic simulator of zonemq, for its sandbox and simulated scenarios"

MACHINES = {"x86_64": ("amd64", "x64"), "aarch64": ("arm64", "arm64"), "arm64": ("arm64", "arm64")}
"""The names of each architecture: for Debian and containers, and for npm."""

NPM_PLATFORMS = ["linux-x64", "linux-x64-musl", "linux-arm64", "linux-arm64-musl", "darwin-arm64"]
"""The packages for npm that have a program. Each release has all of them."""

OLDEST_GLIBC = (2, 17)
"""Older versions have no name in wheels that every pip knows."""

NOBODY = 65532
"""The user id of the node in a container."""

CERTIFICATES = "etc/ssl/certs/ca-certificates.crt"
"""With them, nodes recognize the web servers that subscribe to topics."""


@dataclasses.dataclass(frozen=True)
class File:
    """A file in an archive, or a folder if it has no content."""

    content: bytes | None
    mode: int = 0o644
    owner: int = 0


Files = dict[str, File]
"""Files by their paths."""


@dataclasses.dataclass(frozen=True)
class Product:
    """A program that has packages of its own."""

    name: str
    about: str
    program: File
    notices: Files


def notices(name: str) -> Files:
    """The licences that belong into each package of a program."""
    return {
        "LICENSE": File((HERE.parent / "LICENSE").read_bytes()),
        "THIRD-PARTY.txt": File(third_party(name).encode()),
    }


class Release:
    """What the packages contain."""

    def __init__(self, program: str) -> None:
        self.version = run(program, "--version").decode().split()[1]
        self.system = platform.system().lower()
        self.machine = platform.machine()
        self.debian_machine, self.npm_machine = MACHINES[self.machine]
        self.program = File(stripped(program), 0o755)
        system = "macos" if self.system == "darwin" else self.system
        self.name = f"zonemq-{self.version}-{system}-{self.machine}"
        self.notices = notices("zonemq")
        self.server = Product("zonemq", ABOUT, self.program, self.notices)
        with tempfile.TemporaryDirectory() as pages:
            run(program, "manual-pages", pages)
            self.pages = {page.name: page.read_bytes() for page in pathlib.Path(pages).iterdir()}
        self.docs = all_of(HERE.parent / "docs")
        # The manual's upgrade begins with the steps in the changelog.
        self.changelog = {"CHANGELOG.md": File((HERE.parent / "CHANGELOG.md").read_bytes())}
        self.monitoring = all_of(HERE / "monitoring")
        self.completions = {
            shell: File(run(program, "completions", shell)) for shell in ("bash", "zsh", "fish")
        }


def all_of(folder: pathlib.Path) -> Files:
    """The files of a folder by their names."""
    return {file.name: File(file.read_bytes()) for file in folder.iterdir()}


def within(folder: str, files: Files) -> Files:
    """The same files in a folder."""
    return {f"{folder}/{name}": file for name, file in files.items()}


def run(*words: str) -> bytes:
    """Runs a command, and returns its output."""
    return subprocess.run(words, check=True, stdout=subprocess.PIPE).stdout


def stripped(program: str) -> bytes:
    """The program without debug symbols."""
    with tempfile.NamedTemporaryFile() as copy:
        run("strip", "-o", copy.name, program)
        return pathlib.Path(copy.name).read_bytes()


def tar(files: Files, compressed: bool = True) -> bytes:
    """A tar archive."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for name, file in files.items():
            info = tarfile.TarInfo(name)
            info.mode = file.mode
            info.uid = info.gid = file.owner
            if file.content is None:
                info.type = tarfile.DIRTYPE
                archive.addfile(info)
            else:
                info.size = len(file.content)
                archive.addfile(info, io.BytesIO(file.content))
    return gzip.compress(packed.getvalue(), 6, mtime=0) if compressed else packed.getvalue()


def tarball(release: Release) -> tuple[str, bytes]:
    """The tarball."""
    files = {"zonemq": release.program, **release.notices, **release.changelog}
    files |= within("docs", release.docs)
    files |= within("man", {name: File(page) for name, page in release.pages.items()})
    files |= {f"completions/zonemq.{shell}": it for shell, it in release.completions.items()}
    if release.system == "linux":
        files |= {name: File((HERE / name).read_bytes()) for name in ("zonemq.service", "node.env")}
    files |= within("monitoring", release.monitoring)
    return f"{release.name}.tar.gz", tar(within(release.name, files))


def libraries(program: File) -> list[pathlib.Path]:
    """The shared libraries that the program needs."""
    assert program.content is not None
    with tempfile.NamedTemporaryFile() as copy:
        copy.write(program.content)
        copy.flush()
        pathlib.Path(copy.name).chmod(0o755)
        told = run("ldd", copy.name).decode()
    return [pathlib.Path(path) for path in re.findall(r"(/\S+) \(0x", told)]


def glibc(program: File) -> tuple[int, int]:
    """The oldest version of glibc that the program supports."""
    needed = re.findall(rb"GLIBC_(\d+)\.(\d+)", program.content or b"")
    return max((int(major), int(minor)) for major, minor in needed)


def server_debian(release: Release) -> tuple[str, bytes]:
    """The Debian package of the server."""
    at = {"bash": "share/bash-completion/completions/zonemq"}
    at["zsh"] = "share/zsh/vendor-completions/_zonemq"
    at["fish"] = "share/fish/vendor_completions.d/zonemq.fish"
    doc = "usr/share/doc/zonemq"
    files = {
        "usr/lib/systemd/system/zonemq.service": File((HERE / "zonemq.service").read_bytes()),
        "etc/zonemq/node.env": File((HERE / "node.env").read_bytes()),
    }
    files |= within(doc, release.docs | release.changelog)
    files |= {f"usr/{at[shell]}": it for shell, it in release.completions.items()}
    files |= within("usr/share/zonemq", release.monitoring)
    for name, page in release.pages.items():
        files[f"usr/share/man/man1/{name}.gz"] = File(gzip.compress(page, mtime=0))
    return debian(release, release.server, files, "Recommends: ca-certificates")


def debian(release: Release, product: Product, more: Files, relation: str) -> tuple[str, bytes]:
    """A Debian package with a program, more files, and its relation to another package."""
    major, minor = glibc(product.program)
    depends = [f"libc6 (>= {major}.{minor})"]
    if any(library.name.startswith("libgcc_s") for library in libraries(product.program)):
        depends.append("libgcc-s1")
    control = f"""Package: {product.name}
Version: {release.version}
Architecture: {release.debian_machine}
Maintainer: the developers of zonemq <zonemq@localhost>
Section: net
Priority: optional
Depends: {", ".join(depends)}
{relation}
Description: {product.about}
"""
    files = more | {
        f"usr/bin/{product.name}": product.program,
        f"usr/share/doc/{product.name}/copyright": product.notices["LICENSE"],
        f"usr/share/doc/{product.name}/THIRD-PARTY.txt": product.notices["THIRD-PARTY.txt"],
    }
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as root:
        for name, file in files.items():
            path = pathlib.Path(root, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(file.content or b"")
            path.chmod(file.mode)
        about = pathlib.Path(root, "DEBIAN")
        about.mkdir()
        (about / "control").write_text(control)
        settings = [f"/{name}\n" for name in files if name.startswith("etc/")]
        if settings:
            (about / "conffiles").write_text("".join(settings))
        name = f"{product.name}_{release.version}_{release.debian_machine}.deb"
        built = pathlib.Path(folder, name)
        run("dpkg-deb", "--root-owner-group", "-Zxz", "-z2", "--build", root, str(built))
        return name, built.read_bytes()


def wheel(release: Release, product: Product, platforms: str) -> tuple[str, bytes]:
    """The Python wheel for some platforms."""
    tag = f"py3-none-{platforms}"
    stem = f"{product.name.replace('-', '_')}-{release.version}"
    about = f"{stem}.dist-info"
    wheel = "Wheel-Version: 1.0\nGenerator: zonemq\nRoot-Is-Purelib: false\n"
    wheel += "".join(f"Tag: py3-none-{platform}\n" for platform in platforms.split("."))
    metadata = "\n".join(
        [
            "Metadata-Version: 2.1",
            f"Name: {product.name}",
            f"Version: {release.version}",
            f"Summary: {product.about}",
            f"License: {LICENSE}",
            *(f"License-File: {name}" for name in product.notices),
            "",
        ]
    )
    files = {
        f"{stem}.data/scripts/{product.name}": product.program,
        f"{about}/METADATA": File(metadata.encode()),
        f"{about}/WHEEL": File(wheel.encode()),
        **within(f"{about}/licenses", product.notices),
    }
    record = [
        f"{name},sha256={urlsafe(file.content or b'')},{len(file.content or b'')}"
        for name, file in files.items()
    ]
    files[f"{about}/RECORD"] = File("\n".join([*record, f"{about}/RECORD,,", ""]).encode())
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, file in files.items():
            info = zipfile.ZipInfo(name)
            info.external_attr = (0o100000 | file.mode) << 16
            info.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(info, file.content or b"")
    return f"{stem}-{tag}.whl", packed.getvalue()


def urlsafe(content: bytes) -> str:
    """A digest in the encoding of wheels."""
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()


def wheel_platforms(release: Release, program: File) -> str:
    """Where the program runs that needs the libraries of its system, in the terms of wheels."""
    if release.system == "darwin":
        return f"macosx_11_0_{release.machine}"
    major, minor = max(glibc(program), OLDEST_GLIBC)
    name = f"manylinux_{major}_{minor}_{release.machine}"
    is_oldest = (major, minor) == OLDEST_GLIBC
    return f"manylinux2014_{release.machine}.{name}" if is_oldest else name


def npm(release: Release) -> tuple[str, bytes]:
    """The npm package that users name. npm adds the one with the program for their platform."""
    about = {
        "name": "zonemq",
        "version": release.version,
        "description": ABOUT,
        "license": LICENSE,
        "bin": {"zonemq": "zonemq.js"},
        "engines": {"node": ">=26"},
        "optionalDependencies": {f"zonemq-{name}": release.version for name in NPM_PLATFORMS},
    }
    files = {
        "package.json": File(json.dumps(about, indent=2).encode()),
        "LICENSE": release.notices["LICENSE"],
        "zonemq.js": File((HERE / "npm/zonemq.js").read_bytes(), 0o755),
    }
    return f"zonemq-{release.version}.tgz", tar(within("package", files))


def npm_program(release: Release, program: File, libc: str | None) -> tuple[str, bytes]:
    """The npm package with the program for one platform."""
    platform = f"{release.system}-{release.npm_machine}" + ("-musl" if libc == "musl" else "")
    assert platform in NPM_PLATFORMS
    about = {
        "name": f"zonemq-{platform}",
        "version": release.version,
        "description": f"The program of the package zonemq for {platform}",
        "license": LICENSE,
        "os": [release.system],
        "cpu": [release.npm_machine],
        **({"libc": [libc]} if libc else {}),
    }
    files = {
        "package.json": File(json.dumps(about, indent=2).encode()),
        "bin/zonemq": program,
        **release.notices,
    }
    return f"zonemq-{platform}-{release.version}.tgz", tar(within("package", files))


def image(release: Release, simulator: Product | None = None) -> tuple[str, bytes]:
    """The container image, for `docker load` and for tools that read the OCI layout.

    That of the simulator contains the server's program as well, whose commands start it.
    """
    products = [release.server, *([simulator] if simulator else [])]
    name = products[-1].name
    layer = {
        "etc/passwd": File(f"zonemq:x:{NOBODY}:{NOBODY}::/data:/\n".encode()),
        "tmp": File(None, 0o1777),
        "data": File(None, 0o700, NOBODY),
        CERTIFICATES: File(pathlib.Path("/", CERTIFICATES).read_bytes()),
    }
    for product in products:
        layer[f"usr/bin/{product.name}"] = product.program
        layer |= within(f"usr/share/doc/{product.name}", product.notices)
        for library in libraries(product.program):
            layer[str(library).lstrip("/")] = File(library.read_bytes(), 0o755)
    packed = tar(layer, compressed=False)
    # `zonemq container` knows them.
    settings = {
        "ZONEMQ_IMAGE": "zonemq",
        "ZONEMQ_CLUSTER": "zonemq",
        "ZONEMQ_ID": "1",
        "ZONEMQ_MEMBERS": "1=a@localhost:9324/localhost:9424",
        "ZONEMQ_BOOTSTRAP": "true",
        "ZONEMQ_DATA": "/data",
        "ZONEMQ_LISTEN": "0.0.0.0:9324",
    }
    second = 1_000_000_000
    config = json.dumps(
        {
            "architecture": release.debian_machine,
            "os": "linux",
            "config": {
                "User": f"{NOBODY}:{NOBODY}",
                "Env": [f"{key}={value}" for key, value in settings.items()],
                "Entrypoint": ["/usr/bin/zonemq"],
                "Cmd": ["container"],
                "ExposedPorts": {"9324/tcp": {}},
                "Volumes": {"/data": {}},
                "Healthcheck": {
                    "Test": ["CMD", "/usr/bin/zonemq", "health"],
                    "Interval": 10 * second,
                    "Retries": 3,
                    "StartPeriod": 60 * second,
                    "StartInterval": second,
                },
            },
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sha256(packed)}"]},
        }
    ).encode()
    blobs: Files = {}

    def blob(content: bytes, kind: str) -> dict[str, object]:
        digest = sha256(content)
        blobs[f"blobs/sha256/{digest}"] = File(content)
        return {"mediaType": kind, "digest": f"sha256:{digest}", "size": len(content)}

    oci = "application/vnd.oci.image"
    manifest = {
        "schemaVersion": 2,
        "mediaType": f"{oci}.manifest.v1+json",
        "config": blob(config, f"{oci}.config.v1+json"),
        "layers": [blob(packed, f"{oci}.layer.v1.tar")],
    }
    listed = blob(json.dumps(manifest).encode(), f"{oci}.manifest.v1+json")
    tags = [release.version, "latest"]
    loaded = [
        {
            "Config": f"blobs/sha256/{sha256(config)}",
            "RepoTags": [f"{name}:{tag}" for tag in tags],
            "Layers": [f"blobs/sha256/{sha256(packed)}"],
        }
    ]
    # Docker's classic store reads the names from manifest.json. containerd's store and podman
    # read them here, in the full form to which Docker expands a short name.
    names = [
        {
            "io.containerd.image.name": f"docker.io/library/{name}:{tag}",
            "org.opencontainers.image.ref.name": tag,
        }
        for tag in tags
    ]
    index = {"schemaVersion": 2, "manifests": [listed | {"annotations": it} for it in names]}
    files = {
        "oci-layout": File(b'{"imageLayoutVersion": "1.0.0"}'),
        "index.json": File(json.dumps(index).encode()),
        "manifest.json": File(json.dumps(loaded).encode()),
    }
    return f"{release.name.replace('zonemq', name)}.image.tar.gz", tar(files | blobs)


def sha256(content: bytes) -> str:
    """A digest in the encoding of images."""
    return hashlib.sha256(content).hexdigest()


def simulator_packages(release: Release, program: str) -> list[tuple[str, bytes]]:
    """The packages of the simulator. Each puts it where the server of that kind finds it."""
    product = Product(
        SIMULATOR, ABOUT_SIMULATOR, File(stripped(program), 0o755), notices(SIMULATOR)
    )
    # The tarball unpacks into the folder of the server's.
    unpacked = {
        SIMULATOR: product.program,
        "LICENSE": product.notices["LICENSE"],
        "THIRD-PARTY-SIM.txt": product.notices["THIRD-PARTY.txt"],
    }
    platform = f"{SIMULATOR}-linux-{release.npm_machine}"
    about = {
        "name": platform,
        "version": release.version,
        "description": ABOUT_SIMULATOR,
        "license": LICENSE,
        "bin": {SIMULATOR: f"bin/{SIMULATOR}"},
        "os": ["linux"],
        "cpu": [release.npm_machine],
        "libc": ["glibc"],
    }
    for_npm = {
        "package.json": File(json.dumps(about, indent=2).encode()),
        f"bin/{SIMULATOR}": product.program,
        **product.notices,
    }
    return [
        (
            f"{release.name.replace('zonemq', SIMULATOR)}.tar.gz",
            tar(within(release.name, unpacked)),
        ),
        wheel(release, product, wheel_platforms(release, product.program)),
        (f"{platform}-{release.version}.tgz", tar(within("package", for_npm))),
        debian(release, product, {}, f"Recommends: zonemq (= {release.version})"),
        image(release, product),
    ]


def main() -> None:
    """Writes all packages."""
    parser = argparse.ArgumentParser()
    parser.add_argument("folder")
    parser.add_argument("program")
    parser.add_argument("static", nargs="?")
    parser.add_argument("--simulator")
    args = parser.parse_args()
    folder, release = args.folder, Release(args.program)
    is_linux = release.system == "linux"
    packages = [
        tarball(release),
        wheel(release, release.server, wheel_platforms(release, release.program)),
        npm(release),
        npm_program(release, release.program, "glibc" if is_linux else None),
    ]
    if is_linux:
        packages += [server_debian(release), image(release)]
    if args.static:
        alone = dataclasses.replace(release.server, program=File(stripped(args.static), 0o755))
        platforms = f"musllinux_1_1_{release.machine}.musllinux_1_2_{release.machine}"
        packages.append(wheel(release, alone, platforms))
        packages.append(npm_program(release, alone.program, "musl"))
    if args.simulator:
        packages += simulator_packages(release, args.simulator)
    pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
    for name, content in packages:
        path = pathlib.Path(folder, name)
        path.write_bytes(content)
        print(f"{len(content) / 1e6:6.1f} MB  {path}")


if __name__ == "__main__":
    main()
