"""Runs the simulation with a few of its mutants, and fails if one survives. The slow suite `mutants`.

Without names, it takes the next mutants with every lap of the suites' rotation.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from suites import commit_number, load, output, rotation

MUTANTS_PER_RUN = 3
# The simulation's exit code for a violated invariant.
VIOLATED = 12
# The seeds to try first, by a mutant's name or else by its invariant. docs/contributing/simulation.md says which seeds have which workload.
FIRST_SEEDS = {
    "P15": (6, 12, 9, 3),
    "P19": (6, 12, 9, 3),
    "P21": (6, 8, 2, 4),
    "P22": (6,),
    "canary-lowers-nuclear": (1, 5, 9),
    "gate-overlooks-image-review": (15, 30),
    "gate-overlooks-nqr-alarm": (12, 9),
    "gate-overlooks-nqr-check": (12, 9),
    "image-not-reviewed": (15, 30),
}


def build() -> str:
    """Builds the simulation with mutants and returns its path. The test build already has all other crates."""
    selection = ["-p", "portcullis-sim", "-p", "portcullis", "--bin", "portcullis-sim", "--features", "mutants,shared-build"]
    artifacts = map(json.loads, output("cargo", "build", "--locked", "--quiet", "--message-format=json", *selection).splitlines())
    executable = next(str(one["executable"]) for one in artifacts if one.get("executable"))
    # The next test build replaces the original with one that has no mutants.
    return shutil.copy(executable, f"{executable}-mutants")


def due(names: Sequence[str], lap: int) -> list[str]:
    return [names[(lap * MUTANTS_PER_RUN + offset) % len(names)] for offset in range(MUTANTS_PER_RUN)]


def is_caught(simulation: str, name: str, invariant: str, seed_count: int) -> bool:
    first = FIRST_SEEDS.get(name) or FIRST_SEEDS.get(invariant, ())
    seeds = list(dict.fromkeys([*first, *range(1, seed_count + 1)]))[:seed_count]

    def run(seed: int) -> subprocess.CompletedProcess[str]:
        return subprocess.run([simulation, "--mutant", name, "--seed", str(seed)], check=False, stdout=subprocess.PIPE, text=True)

    cores = os.cpu_count() or 1
    with ThreadPoolExecutor(cores) as pool:
        for start in range(0, len(seeds), cores):
            batch = seeds[start : start + cores]
            for seed, result in zip(batch, pool.map(run, batch), strict=True):
                if result.returncode == VIOLATED:
                    print(f"{name}: caught by seed {seed}: {json.loads(result.stdout)['violations'][0][:120]}", flush=True)
                    return True
                result.check_returncode()
    print(f"error: {name} survived {seed_count} seeds, so the checks or the workload have a gap", flush=True)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--all", action="store_true", help="run every mutant")
    parser.add_argument("--seeds", type=int, default=40, help="the seeds that a mutant may take (default: %(default)s)")
    args = parser.parse_args()

    simulation = build()
    invariants = {one["name"]: one["promise"] for one in map(json.loads, output(simulation, "--list-mutants").splitlines())}
    if unknown := [name for name in args.names if name not in invariants]:
        parser.error(f"there is no mutant {unknown[0]}")
    lap, _ = rotation(list(load().values()), commit_number())
    names = list(invariants) if args.all else args.names or due(list(invariants), lap)
    survivors = [name for name in names if not is_caught(simulation, name, invariants[name], args.seeds)]
    return 1 if survivors else 0


if __name__ == "__main__":
    sys.exit(main())
