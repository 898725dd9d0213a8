#!/usr/bin/env python3
"""unused-code.py: lists declarations in Sources that the product does not use.

It reads the compiler's index, so first run: scripts/build/debug.sh --build-tests

  unused       nothing refers to it
  only tests   only tests and tools refer to it
  never read   a property or protobuf field that the product only writes
  never set    a protobuf field that the product only reads

Check each line before you delete anything. Public API, and properties that only a synthesized Codable, Equatable or
Hashable conformance reads, are listed too.
"""

import collections
import ctypes as c
import os
import shutil
import sys
from pathlib import Path

# indexstore_symbol_role_t and indexstore_symbol_kind_t, from LLVM's indexstore.h.
DEFINITION, REFERENCE, READ, WRITE, IMPLICIT, OVERRIDES, ACCESSOR = 2, 4, 8, 16, 1 << 8, 1 << 11, 1 << 15
EXTENSION, PROPERTY, DESTRUCTOR, PARAMETER = 9, 19, 23, 25
RECORD = 2


class Text(c.Structure):
    _fields_ = [("data", c.c_void_p), ("length", c.c_size_t)]

    def __str__(self):
        return c.string_at(self.data, self.length).decode() if self.length else ""


LIBRARY = c.CDLL(Path(shutil.which("swift")).resolve().parent.parent / "lib/libIndexStore.so")


def call(name, result, *arguments):
    function = getattr(LIBRARY, f"indexstore_{name}")
    function.restype = result
    return function(*(c.c_void_p(argument) if isinstance(argument, int) else argument for argument in arguments))


def each(name, item, read, *arguments):
    """Returns `read` of each item that one of the library's iterators visits."""
    results = []
    visit = c.CFUNCTYPE(c.c_bool, c.c_void_p, item)(lambda _, value: results.append(read(value)) or True)
    call(f"{name}_apply_f", c.c_bool, *arguments, None, visit)
    return results


def newest_records(store):
    """Maps each Swift file to its record. The index also keeps the records of earlier builds."""

    def read(dependency):
        path, name = (str(call(f"unit_dependency_get_{field}", Text, dependency)) for field in ("filepath", "name"))
        return call("unit_dependency_get_kind", c.c_int, dependency), os.path.relpath(path or "."), name

    units = each("store_units", Text, str, store, 0)
    records = {}
    for unit in sorted(units, key=lambda unit: next(Path(INDEX).glob(f"*/units/{unit}")).stat().st_mtime):
        reader = call("unit_reader_create", c.c_void_p, store, unit.encode(), None)
        for kind, path, name in each("unit_reader_dependencies", c.c_void_p, read, reader) if reader else []:
            if kind == RECORD and path.startswith(("Sources/", "Tests/", "Tools/")) and path.endswith(".swift") and os.path.exists(path):
                records[path] = name
    return records


def occurrence(pointer):
    symbol, line, column = call("occurrence_get_symbol", c.c_void_p, pointer), c.c_uint(), c.c_uint()
    call("occurrence_get_line_col", None, pointer, c.byref(line), c.byref(column))
    usr, name = (str(call(f"symbol_get_{field}", Text, symbol)) for field in ("usr", "name"))
    return usr, name, call("symbol_get_kind", c.c_int, symbol), call("occurrence_get_roles", c.c_uint64, pointer), line.value


def main():
    store = call("store_create", c.c_void_p, INDEX.encode(), None)
    declarations, product, tests, witnesses = {}, collections.Counter(), set(), set()
    for path, record in newest_records(store).items():
        reader = call("record_reader_create", c.c_void_p, store, record.encode(), None)
        for usr, name, kind, roles, line in each("record_reader_occurrences", c.c_void_p, occurrence, reader):
            if roles & OVERRIDES:
                witnesses.add(usr)
            if not path.startswith("Sources/"):
                tests.add(usr)
            elif roles & DEFINITION and not roles & (IMPLICIT | ACCESSOR) and kind not in (EXTENSION, DESTRUCTOR, PARAMETER):
                declarations[usr] = path, line, name, kind
            elif roles & REFERENCE and "/Generated/" not in path:
                # An argument of a memberwise initializer has neither role.
                product[usr] |= roles if roles & (READ | WRITE) or kind != PROPERTY else WRITE
    for usr, (path, line, name, kind) in sorted(declarations.items(), key=lambda item: item[1]):
        is_field = "/Generated/" in path
        is_our_field = kind == PROPERTY and "/StellarAPI/" in path and path.endswith(".pb.swift") and not name.startswith(("_", "has"))
        if usr in witnesses or "CodingKeys" in usr or is_field and not is_our_field:
            continue
        if not product[usr]:
            print(f"{path}:{line}: {name}: {'only tests' if usr in tests else 'unused'}")
        elif kind == PROPERTY and not product[usr] & READ:
            print(f"{path}:{line}: {name}: never read")
        elif is_field and not product[usr] & WRITE:
            print(f"{path}:{line}: {name}: never set")


INDEX = ".build/debug/index/store"
if __name__ == "__main__":
    os.chdir(Path(__file__).parents[2])
    if sys.argv[1:] or not os.path.isdir(INDEX):
        print(__doc__.strip())
        sys.exit(0 if sys.argv[1:] in (["-h"], ["--help"]) else 2)
    main()
