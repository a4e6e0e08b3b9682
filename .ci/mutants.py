"""Runs the simulation with a few of its mutants, and fails if one survives. The slow suite `mutants`.

Without names, it takes the next mutants of chaos-tests/regressions/mutants.toml with every lap of the suites' rotation.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from suites import ROOT, commit_number, load, output, rotation

MUTANTS_PER_RUN = 6
SEED_FILE = "chaos-tests/regressions/mutants.toml"
# The simulation's exit code for a violated invariant.
VIOLATED = 12
# The seeds whose workload reaches the mutants of these invariants; see docs/contributing/simulation.md.
LIKELY_SEEDS = {"P15": (6, 12, 9, 3), "P19": (6, 12, 9, 15), "P21": (6, 8, 2, 4), "P22": (6, 12, 9, 3)}


def recorded_seeds() -> dict[str, int]:
    """A seed that has caught each mutant, for those that have one."""
    return tomllib.loads((ROOT / SEED_FILE).read_text(encoding="utf-8"))


def build() -> str:
    """Builds the simulation with mutants and returns its path. The test build already has all other crates."""
    selection = ["-p", "portcullis-sim", "-p", "portcullis", "--bin", "portcullis-sim", "--features", "mutants,shared-build"]
    artifacts = map(json.loads, output("cargo", "build", "--locked", "--quiet", "--message-format=json", *selection).splitlines())
    executable = next(str(one["executable"]) for one in artifacts if one.get("executable"))
    # The next test build replaces the original with one that has no mutants.
    return shutil.copy(executable, f"{executable}-mutants")


def due(names: Sequence[str], lap: int) -> list[str]:
    return [names[(lap * MUTANTS_PER_RUN + offset) % len(names)] for offset in range(MUTANTS_PER_RUN)]


def is_caught(simulation: str, name: str, seeds: Sequence[int]) -> bool:
    for seed in seeds:
        command = [simulation, "--mutant", name, "--seed", str(seed)]
        result = subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True)
        if result.returncode == VIOLATED:
            print(f"{name} = {seed}  # {json.loads(result.stdout)['violations'][0][:100]}", flush=True)
            return True
        result.check_returncode()
    print(f"{name} SURVIVED seeds {list(seeds)}", flush=True)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--all", action="store_true", help="run every mutant, also those without a recorded seed")
    parser.add_argument("--seeds", type=int, default=6, help="the most seeds to try for one mutant (default: %(default)s)")
    args = parser.parse_args()
    if args.all and args.names:
        parser.error("give either --all or names")

    simulation, recorded = build(), recorded_seeds()
    invariants = {one["name"]: one["promise"] for one in map(json.loads, output(simulation, "--list-mutants").splitlines())}
    if unknown := [name for name in [*args.names, *recorded] if name not in invariants]:
        parser.error(f"there is no mutant {unknown[0]}; check the command and {SEED_FILE}")
    lap, _ = rotation(list(load().values()), commit_number())
    names = list(invariants) if args.all else args.names or due(list(recorded), lap)

    def run(name: str) -> bool:
        first = [recorded[name]] if name in recorded else []
        seeds = dict.fromkeys([*first, *LIKELY_SEEDS.get(invariants[name], ()), *range(1, args.seeds + 1)])
        return is_caught(simulation, name, list(seeds)[: args.seeds])

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        caught = list(pool.map(run, names))
    if unguarded := [name for name in invariants if name not in recorded]:
        print(f"These have no seed in {SEED_FILE}, so CI does not run them: {' '.join(unguarded)}")
    if all(caught):
        return 0
    print(f"error: a mutant survived. If `python3 .ci/mutants.py --seeds 40 NAME` catches it, put that line into {SEED_FILE}.")
    print("Otherwise the checks or the workload have a gap.")
    return 1


if __name__ == "__main__":
    sys.exit(main())
