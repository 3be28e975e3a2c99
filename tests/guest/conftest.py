"""One guest for all tests, with the Debian package installed and the image loaded."""

import os
import pathlib
import subprocess
import tarfile

import dockerfile
import pytest
from guest import ROOT, boot


@pytest.fixture(scope="session")
def guest(tmp_path_factory):
    """`ZONEMQ_PACKAGES` names a folder of packages. Otherwise they are made from `ZONEMQ_BIN`."""
    folder = tmp_path_factory.mktemp("guest")
    packages = pathlib.Path(os.environ.get("ZONEMQ_PACKAGES", folder))
    if packages == folder:
        assert os.environ["ZONEMQ_BIN"]
        without_simulator = os.environ | {"ZONEMQ_SIM_BIN": ""}
        subprocess.run([ROOT / "scripts/package", folder], env=without_simulator, check=True)
    (debian,) = packages.glob("zonemq_*_amd64.deb")
    (image,) = packages.glob("zonemq-[0-9]*-x86_64.image.tar.gz")
    with tarfile.open(folder / "files.tar", "w") as archive:
        archive.add(debian, "zonemq.deb")
        archive.add(image, "image.tar.gz")
        archive.add(ROOT / "packaging", "packaging")
        archive.add(ROOT / "tests/packages/hook.py", "hook.py")
    # The guest can fetch nothing, so its base image already has what the Dockerfile installs.
    base = dockerfile.with_downloads(ROOT / "packaging/localstack")[0].root
    subprocess.run(["tar", "-cf", folder / "base.tar", "-C", base, "."], check=True)
    with boot([folder / "files.tar", folder / "base.tar"], folder) as guest:
        assert guest("ls /sys/class/net | grep -v docker") == "lo"
        guest("apt-get install --yes --no-install-recommends /opt/zonemq.deb")
        guest("docker load --input /opt/image.tar.gz")
        yield guest
