"""Carries out docs/kubernetes.md with the manifests in deploy/kubernetes. cluster/kubernetes.rs runs it in new namespaces.

    kubernetes_procedures.py BINARY SEAWEEDFS WORK_DIRECTORY [BINARY_OF_PREVIOUS_RELEASE]
"""

import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable
from pathlib import Path

import yaml
from kubernetes_pods import Kubelet, Pod, Spec

MANIFESTS = Path(__file__).resolve().parents[3] / "deploy/kubernetes"
BINARY, SEAWEEDFS, WORK = map(Path, sys.argv[1:4])
RELEASED = Path(sys.argv[4]) if sys.argv[4:] else BINARY
STORE = {
    "BACKUP_TO": "s3://backups/port",
    "AWS_ENDPOINT_URL": "http://127.0.0.1:9000",
    "AWS_ACCESS_KEY_ID": "test",
    "AWS_SECRET_ACCESS_KEY": "made-up-for-this-test",
}
CONTAINER = "MSKU1234565"


def manifest(file: str, kind: str) -> Spec:
    (found,) = (one for one in yaml.safe_load_all((MANIFESTS / file).read_text()) if one["kind"] == kind)
    return found


def host(index: int) -> str:
    return f"portcullis-{index}.portcullis"


def eventually(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"timed out: {what}"
        time.sleep(0.3)


def run(line: str, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BINARY, *line.split()], env=STORE | environment, capture_output=True, text=True, check=False)


def output(ended: subprocess.CompletedProcess[str]) -> str:
    assert ended.returncode == 0, ended
    return ended.stdout


def as_released(spec: Spec) -> None:
    """Reverts a pod spec to that of 0.3.0, where the pod's index is its node id."""
    (container,) = spec["containers"]
    container["env"] = [one for one in container["env"] if one["name"] != "PORTCULLIS_NODE__ADVERTISE"]
    container["volumeMounts"] = [one for one in container["volumeMounts"] if one["name"] != "scratch"]
    spec["containers"] = [json.loads(json.dumps(container).replace("POD_INDEX", "PORTCULLIS_NODE__ID"))]


class Site:
    """The StatefulSet and its administrator."""

    def __init__(self) -> None:
        self.kubelet = Kubelet(WORK)
        self.pods: dict[int, Pod] = {}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.notes: list[str] = []
        output(run(f"pki cluster --dir pki --nodes {host(1)},{host(2)},{host(3)} --administrator admin"))
        self.kubelet.secrets = {
            "portcullis-nodes": {file.name: file.read_text() for file in WORK.glob("node-*.pem")},
            "portcullis-backup": STORE,
        }
        self.kubelet.config_maps = {
            "portcullis": {"node.toml": (MANIFESTS / "node.toml").read_text()},
            "portcullis-revoked": {"revoked.pem": Path("pki/revoked.pem").read_text()},
        }

    def start(self, index: int, binary: Path = BINARY, old_manifest: bool = False, publish: bool = True) -> None:
        self.stop(index)
        nodes = manifest("nodes.yaml", "StatefulSet")
        name, spec = f"{nodes['metadata']['name']}-{index}", nodes["spec"]["template"]["spec"]
        for template in nodes["spec"]["volumeClaimTemplates"]:
            volume = template["metadata"]["name"]
            spec["volumes"].append({"name": volume, "persistentVolumeClaim": {"claimName": f"{volume}-{name}"}})
        if old_manifest:
            as_released(spec)
        self.pods[index] = pod = self.kubelet.create(name, spec, binary, index)
        if publish:
            self.kubelet.publish(f"{name}.{nodes['spec']['serviceName']}", pod.ip)
        self.processes[index] = pod.start()

    def stop(self, index: int) -> None:
        if process := self.processes.pop(index, None):
            process.terminate()
            process.wait(60)

    def lose(self, *indexes: int) -> None:
        for index in indexes:
            self.processes[index].kill()
            self.stop(index)
            shutil.rmtree(self.kubelet.claim(f"data-portcullis-{index}"))

    def crashes(self, index: int, advice: str) -> None:
        self.start(index)
        assert self.processes[index].wait(120) == 1
        assert advice in self.pods[index].logs(), advice

    def issue(self, index: int, node: int) -> None:
        output(run(f"pki issue --dir pki node {node} --address {host(index)}"))
        self.kubelet.secrets["portcullis-nodes"][f"node-{index}.pem"] = Path(f"node-{node}.pem").read_text()

    def job(self, job: Spec) -> str:
        pod = self.kubelet.create("job", job["spec"]["template"]["spec"], BINARY)
        return pod.exec(pod.arguments).decode()

    def configure(self, advice: str) -> None:
        """Follows the steps of the form 'Set table.key = "value"'."""
        files = self.kubelet.config_maps["portcullis"]
        for key, value in re.findall(r'Set \w+\.(\w+) = (".*?")', advice):
            files["node.toml"] = re.sub(rf'(?m)^{key} = ".*"', f"{key} = {value}", files["node.toml"])

    def admin(self, line: str, index: int = 1) -> subprocess.CompletedProcess[str]:
        return run(f"{line} --endpoint {host(index)}:7401 --timeout 2m", PORTCULLIS_IDENTITY="person-admin.pem")

    def bootstrap(self) -> None:
        members = ",".join(f"{index}={host(index)}:7401" for index in (1, 2, 3))
        eventually("the nodes listen", lambda: all("waiting to be bootstrapped" in pod.logs() for pod in self.pods.values()))
        init = f"cluster init --endpoint {host(1)}:7401 --identity /certificates/node.pem --members {members} --timeout 2m"
        self.pods[1].exec(init.split())
        output(self.admin("cluster wait"))

    def check(self, members: dict[int, int]) -> None:
        """The pods run these node ids, accept a write, and each returns every note so far."""
        output(self.admin("cluster wait " + " ".join(f"--node {node}" for node in members.values())))
        nodes = json.loads(self.admin("cluster status").stdout)["nodes"]
        assert {node["address"]: node["id"] for node in nodes} == {f"{host(i)}:7401": node for i, node in members.items()}, nodes
        self.notes.append(f"note-{len(self.notes)}")
        output(self.admin(f"inspection note {CONTAINER} {self.notes[-1]}"))
        for index in members:
            notes = json.loads(output(self.admin(f"inspection notes {CONTAINER}", index)))["notes"]
            assert [note["text"] for note in notes] == self.notes, notes


def install(site: Site) -> None:
    pod = manifest("nodes.yaml", "StatefulSet")["spec"]["template"]
    apart = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": pod["metadata"]["labels"]}}
    assert apart in pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    for index in (1, 2, 3):
        site.start(index)
    site.bootstrap()
    site.lose(1, 2, 3)


def upgrade(site: Site) -> None:
    for index in (1, 2, 3):
        site.start(index, RELEASED, old_manifest=True)
    site.bootstrap()
    for role in ("operator", "officer"):
        output(site.admin(f"access grant person/admin {role} --reason test"))
    output(site.admin(f"announce --equipment {CONTAINER} --goods pipes"))
    site.check({1: 1, 2: 2, 3: 3})
    for index in (3, 2, 1):
        # Pod 2 gets only the new image, and runs like this beside the new nodes below.
        site.start(index, old_manifest=index == 2)
        output(site.admin("cluster wait"))
    output(site.admin("cluster upgrade finish"))
    site.check({1: 1, 2: 2, 3: 3})


def restart_before_dns_follows(site: Site) -> None:
    site.start(3, publish=False)
    eventually("pod 3 is found by its IP address", lambda: site.pods[3].ip in site.admin("cluster status").stdout)
    site.kubelet.publish(host(3), site.pods[3].ip)
    eventually("its name is used again", lambda: site.pods[3].ip not in site.admin("cluster status").stdout)


def replace_volume(site: Site) -> None:
    site.lose(3)
    site.crashes(3, "Replacing a lost volume")
    eventually("node 3 is down", lambda: "node-3 is down" in site.admin("cluster status").stdout)
    assert "correct its address" not in site.admin("cluster status").stdout
    site.issue(3, node=4)
    site.lose(3)
    site.crashes(3, "remove it first")
    output(site.admin("cluster remove 3"))
    site.start(3)
    site.check({1: 1, 2: 2, 3: 4})


def add_and_remove_node(site: Site) -> None:
    certificates = site.kubelet.secrets["portcullis-nodes"]
    certificates["node-4.pem"] = certificates["node-1.pem"]
    site.crashes(4, "its own certificate")
    site.issue(4, node=5)
    site.start(4)
    site.start(3)
    site.check({1: 1, 2: 2, 3: 4, 4: 5})
    output(site.admin("cluster remove 5"))
    site.lose(4)


def copy_backup_out(site: Site) -> None:
    site.pods[3].exec(["cluster", "backup", "--config", "/etc/portcullis/node.toml", "--to", "/tmp/backup"])
    subprocess.run(["tar", "-x"], input=site.pods[3].exec(["debug", "tar", "/tmp/backup"]), check=True)
    assert json.loads(output(run("cluster check-backup --from backup")))["node"] == 4
    with tarfile.open(fileobj=io.BytesIO(site.pods[3].exec(["debug", "tar", "/tmp/backup/manifest"]))) as archive:
        assert archive.getnames() == ["manifest"]
    assert run("debug tar missing").returncode == 1


def back_up_and_restore(site: Site) -> None:
    options = "mini -ip 127.0.0.1 -ip.bind 127.0.0.1 -bucket backups -webdav=false -master.telemetry=false -s3.port=9000 -dir s3"
    Path("s3").mkdir()
    store = subprocess.Popen([SEAWEEDFS, *options.split()], env=STORE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    eventually("the bucket exists", lambda: run(f"cluster list-backups --from {STORE['BACKUP_TO']}").returncode == 0)
    created = json.loads(site.pods[1].exec(["cluster", "backup-key"]))
    site.kubelet.secrets["portcullis-recovery"] = {"key": created["recovery_key"]}
    assert re.search("encrypted +yes", site.job(manifest("backup.yaml", "CronJob")["spec"]["jobTemplate"]))
    site.job(manifest("restore-test.yaml", "CronJob")["spec"]["jobTemplate"])
    site.lose(1, 2, 3)
    for index in (1, 2, 3):
        site.issue(index, node=10 + index)
    site.configure(site.job(manifest("restore/job.yaml", "Job")))
    store.kill()
    for index in (1, 2, 3):
        site.start(index)
    site.check({1: 11, 2: 12, 3: 13})


def recover(site: Site) -> None:
    output(site.admin("cluster wait"))
    site.lose(2, 3)
    site.stop(1)
    for index in (2, 3):
        site.issue(index, node=20 + index)
    site.configure(site.job(manifest("recover/job.yaml", "Job")))
    for index in (1, 2, 3):
        site.start(index)
    site.check({1: 11, 2: 22, 3: 23})


def main() -> None:
    assert os.getpid() == 1, "this script mounts over /etc/hosts: run it in its own namespaces"
    os.chdir(WORK)
    os.umask(0o022)
    site = Site()
    steps = (install, upgrade, restart_before_dns_follows, replace_volume, add_and_remove_node, copy_backup_out)
    try:
        for step in (*steps, back_up_and_restore, recover):
            began = time.monotonic()
            step(site)
            print(f"{step.__name__}: {time.monotonic() - began:.1f} s", file=sys.stderr)
    except Exception:
        for index, pod in site.pods.items():
            print(f"--- pod {index}\n{pod.logs()[-2000:]}", file=sys.stderr)
        raise


if __name__ == "__main__":
    main()
