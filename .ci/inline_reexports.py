"""Inlines re-exports between workspace crates in their rustdoc JSON. Part of .ci/semver.

Usage: inline_reexports.py [--unhide] FROM_DIR TO_DIR, with one CRATE.json for each crate.

cargo-semver-checks reads one crate at a time, so it reports an item that moved to another crate as removed, and never
checks it afterwards. This copies each re-exported item, and all that it refers to, into the re-exporting crate.

It also reports an item as removed once it is #[doc(hidden)], which is how a renamed item keeps its released name. With
--unhide, that attribute is dropped, so that such an alias is checked like any other item.
"""

import functools
import gc
import json
import sys
from pathlib import Path
from typing import Any

# Integers under these keys of an item are item ids.
ID_KEYS = {"id", "items", "variants", "fields", "tuple", "impls", "implementations", "parent"}


@functools.cache
def load(file: Path) -> Any:
    return json.loads(file.read_text(encoding="utf-8"))


@functools.cache
def definitions(file: Path) -> dict[tuple[str, ...], int]:
    """The ids of a crate's own items, by kind and path."""
    paths = load(file)["paths"].items()
    return {(entry["kind"], *entry["path"]): int(id_) for id_, entry in paths if entry["crate_id"] == 0}


def resolve(file: Path, id_: int) -> tuple[Path, int]:
    """The file and id of an item's definition, if it is in the workspace; otherwise the arguments."""
    entry = load(file)["paths"].get(str(id_))
    if entry is None or entry["crate_id"] == 0:
        return file, id_
    origin = file.with_name(load(file)["external_crates"][str(entry["crate_id"])]["name"] + ".json")
    if not origin.exists():
        return file, id_
    key = (entry["kind"], *entry["path"])
    if key not in definitions(origin):
        sys.exit(f"{file}: the re-exported {entry['kind']} {'::'.join(entry['path'])} is not in {origin}")
    return origin, definitions(origin)[key]


def is_foreign_blanket_impl(file: Path, id_: int) -> bool:
    """Whether another crate implements this trait for every type. Such items are most of the JSON, and no part of our API."""
    item = load(file)["index"].get(str(id_))
    if item is None or item["inner"]["impl"]["blanket_impl"] is None:
        return False
    trait = load(file)["paths"].get(str(item["inner"]["impl"]["trait"]["id"]))
    return trait is not None and not trait["path"][0].startswith("portcullis")


def inline(root: Path, unhide: bool) -> Any:
    """One crate's JSON with new ids, and with the re-exported items as its own."""
    ids: dict[tuple[Path, int], int] = {}
    pending: list[tuple[Path, int]] = []
    crate_ids: dict[tuple[Path, int], int] = {}
    index: dict[int, Any] = {}
    paths: dict[int, Any] = {}
    external_crates: dict[int, Any] = {}

    def new_id(file: Path, id_: int) -> int:
        if (file, id_) not in ids:
            ids[file, id_] = len(ids)
            pending.append((file, id_))
        return ids[file, id_]

    def new_crate_id(file: Path, id_: int) -> int:
        if id_ == 0:
            return 0
        number = crate_ids.setdefault((file, id_), len(crate_ids) + 1)
        external_crates[number] = load(file)["external_crates"][str(id_)]
        return number

    def copy(file: Path, value: Any, key: str | None = None) -> Any:
        if key == "links":
            return {}
        if key == "attrs" and unhide:
            return [attribute for attribute in value if attribute != {"other": "#[doc(hidden)]"}]
        if key == "impls" and isinstance(value, list):
            value = [id_ for id_ in value if not is_foreign_blanket_impl(file, id_)]
        if key == "use" and isinstance(value, dict) and value.get("id") is not None:
            return value | {"id": new_id(*resolve(file, value["id"]))}
        if isinstance(value, dict):
            return {name: copy(file, child, name) for name, child in value.items()}
        if isinstance(value, list):
            return [copy(file, child, key) for child in value]
        if key == "crate_id":
            return new_crate_id(file, value)
        return new_id(file, value) if key in ID_KEYS and isinstance(value, int) else value

    root_id = new_id(root, load(root)["root"])
    # The tool needs this trait, which only blanket implementations may mention.
    for number, known in load(root)["paths"].items():
        if known["path"] == ["core", "marker", "Sized"]:
            new_id(root, int(number))
    while pending:
        file, id_ = pending.pop()
        for table, copies in (("index", index), ("paths", paths)):
            if entry := load(file)[table].get(str(id_)):
                copies[ids[file, id_]] = copy(file, entry)
    return load(root) | {"root": root_id, "index": index, "paths": paths, "external_crates": external_crates}


if __name__ == "__main__":
    source, target = map(Path, sys.argv[-2:])
    target.mkdir()
    # Each collection would walk all the loaded JSON.
    gc.disable()
    for crate in source.glob("*.json"):
        (target / crate.name).write_text(json.dumps(inline(crate, "--unhide" in sys.argv)), encoding="utf-8")
