"""Validates a node's /openapi.json, and has schemathesis look for server errors and responses that differ from it.

    api_fuzz.py http://127.0.0.1:PORT [schemathesis options]

It writes to the node: use one that you started for this.
"""

import json
import re
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

from openapi_spec_validator import validate

# An allow list, so that a new service is not called unseen. It leaves out membership, drills, diagnostics, and whatever makes
# the node contact another address: webhooks, partners, witnesses and the identity provider.
METHODS = re.compile(
    r"/portcullis\.v1\.("
    r"(Access|Alarm|Audit|Casework|Document|Examination|Inspection|Lane|Policy|Privacy|Reading|Report|Rollout|Search"
    r"|Targeting|Terminal|Watchlist)Service/\w+"
    r"|LogService/Get(Head|Entry|Entries|Proof|ConsistencyProof)"
    r"|ClusterService/Get(Node)?Status"
    r"|LoginService/(GetLogin|CreateLoginLink|ListSessions|EndSessions))"
)
# positive_data_acceptance would fail on every refusal, and negative_data_rejection on null, which protobuf JSON accepts.
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
# Random text almost never passes validation, so these fields also get values that do.
LIKELY = {
    "equipmentId": ["MSKU1234565", "CSQU3054383"],
    "terminal": ["T1"],
    "reason": ["checked"],
    "name": ["alerts", "person/ana"],
    "lane": [1],
}


def tighten(document, inspections):
    """Makes more of the generated requests reach the handlers. Responses may no longer have undeclared fields."""
    likely = {**LIKELY, "inspection": inspections}
    context = {
        "source": {"const": "fuzz"},
        "requestId": {"type": "string", "format": "uuid"},
        "principal": {"enum": ["ana", "ben"]},
    }
    for name, schema in document["components"]["schemas"].items():
        if "properties" in schema:
            schema["additionalProperties"] = False
        if "context" in schema.get("required", []):
            schema["properties"]["context"] = {**document["components"]["schemas"]["RequestContext"], "properties": context}
            schema["properties"]["context"]["additionalProperties"] = False
        if name.endswith("Request") or name == "Announcement":
            for field, own in schema["properties"].items():
                if field in likely and own.get("type") == ("integer" if field == "lane" else "string"):
                    schema["properties"][field] = {"anyOf": [{"enum": likely[field]}, own]}


def fetch(url, body=None):
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response)


def main(url, *options):
    document = fetch(f"{url}/openapi.json")
    validate(document)
    document["paths"] = {path: item for path, item in document["paths"].items() if METHODS.fullmatch(path)}
    assert len(document["paths"]) > 80, list(document["paths"])
    # Without it schemathesis would also send made-up sessions, which are all refused alike.
    del document["security"], document["components"]["securitySchemes"]
    listed = fetch(f"{url}/portcullis.v1.InspectionService/ListInspections", b"{}")["inspections"]
    tighten(document, [one["number"] for one in listed[:20]] or ["1"])
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "openapi.json").write_text(json.dumps(document))
        command = [sys.executable, "-m", "schemathesis.cli", "run", "openapi.json", "--url", url, "--checks", CHECKS]
        command += ["--suppress-health-check", "all", "--request-timeout", "60", "--max-redirects", "0", *options]
        return subprocess.run(command, cwd=directory, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
