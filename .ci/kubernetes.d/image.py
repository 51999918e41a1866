"""Writes a container image with the files of a directory, as FROM and COPY do: image.py ARCHIVE NAME DIRECTORY [BASE.tar]

The tag is a digest of the content, so runs that share a cluster do not replace each other's images.
Without a base, the image runs /NAME as the user 65532.
"""

import hashlib
import io
import json
import platform
import sys
import tarfile
from typing import Any


def read(archive: tarfile.TarFile, name: str) -> bytes:
    file = archive.extractfile(name)
    assert file is not None, f"{name} is not a regular file"
    return file.read()


def read_base(path: str) -> tuple[dict[str, Any], list[bytes]]:
    with tarfile.open(path) as archive:
        manifest = json.loads(read(archive, "manifest.json"))[0]
        config = json.loads(read(archive, manifest["Config"]))
        config.pop("history", None)
        return config, [read(archive, layer) for layer in manifest["Layers"]]


def empty_config(name: str) -> dict[str, Any]:
    return {
        "os": "linux",
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "rootfs": {"type": "layers", "diff_ids": []},
        "config": {"Cmd": [f"/{name}"], "User": "65532:65532", "Env": ["PATH=/usr/bin"]},
    }


def normalize(info: tarfile.TarInfo) -> tarfile.TarInfo:
    info.mtime = info.uid = info.gid = 0
    info.uname = info.gname = ""
    info.mode = 0o755 if info.mode & 0o100 else 0o644
    return info


def layer_of(directory: str) -> bytes:
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as layer:
        layer.add(directory, ".", filter=normalize)
    return data.getvalue()


def main(target: str, name: str, directory: str, base: str = "") -> None:
    config, layers = read_base(base) if base else (empty_config(name), [])
    layers.append(layer_of(directory))
    config["rootfs"]["diff_ids"].append("sha256:" + hashlib.sha256(layers[-1]).hexdigest())
    encoded = json.dumps(config).encode()
    tag = f"{name}:{hashlib.sha256(encoded).hexdigest()[:12]}"
    files = {f"{i}.tar": layer for i, layer in enumerate(layers)}
    files["manifest.json"] = json.dumps([{"Config": "config.json", "RepoTags": [tag], "Layers": list(files)}]).encode()
    files["config.json"] = encoded
    with tarfile.open(target, "w") as archive:
        for path, data in files.items():
            info = tarfile.TarInfo(path)
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))


if __name__ == "__main__":
    main(*sys.argv[1:])
