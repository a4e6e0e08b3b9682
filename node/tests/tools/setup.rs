//! Tests `portcullis setup`, run in the foreground from outside the checkout.

mod backup_key;
mod clients;
mod members;
mod restore;
mod revoked_root;
mod theft;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use portcullis_identity::authority::{Authority, replace_secret};
use portcullis_identity::read_name_and_expiry;
use portcullis_identity::web::WebTlsClient;
use portcullis_test_support::Missing;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::support::{DEADLINE, Timeouts, eventually, free_port, portcullis_process, test_data};

const CA_DIR: &str = "site/config/pki";

/// A working directory, with an installation in `site`.
struct Installation {
    dir: tempfile::TempDir,
    port: u16,
    /// The output of the latest `setup`.
    summary: Value,
}

impl Installation {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            port: free_port().unwrap().port(),
            summary: Value::Null,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = portcullis_process();
        command
            .current_dir(self.dir.path())
            .envs(Timeouts::Long.environment())
            .args(line.split_whitespace());
        command
    }

    async fn setup(&mut self, options: &str) -> Child {
        let options = format!("--port {} {options}", self.port);
        Box::pin(self.setup_without_port(&options)).await
    }

    /// For a machine whose token has its address.
    async fn setup_without_port(&mut self, options: &str) -> Child {
        let mut command = self.command(&format!("setup --dir site {options}"));
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let line = tokio::time::timeout(DEADLINE * 3, lines.next_line())
            .await
            .unwrap()
            .unwrap();
        self.summary = serde_json::from_str(&line.expect("setup prints a summary")).unwrap();
        child
    }

    /// Runs a command with the endpoint and identity that `setup` printed.
    async fn try_run(&self, line: &str) -> Result<Value, String> {
        let mut command = self.command(line);
        for (variable, key) in [("PORTCULLIS_ENDPOINT", "endpoint"), ("PORTCULLIS_IDENTITY", "identity")] {
            command.envs(self.summary[key].as_str().map(|value| (variable, value)));
        }
        let output = tokio::time::timeout(DEADLINE * 3, command.output())
            .await
            .unwrap()
            .unwrap();
        match output.status.success() {
            true => Ok(serde_json::from_slice(&output.stdout).unwrap_or_default()),
            false => Err(format!("{line}: {}", String::from_utf8_lossy(&output.stderr))),
        }
    }

    async fn run(&self, line: &str) -> Value {
        Box::pin(self.try_run(line)).await.unwrap()
    }

    async fn wait_for(&self, line: &str, condition: impl Fn(&Value) -> bool) -> Value {
        Box::pin(eventually(line, async || {
            let output = self.try_run(line).await?;
            if condition(&output) {
                Ok(output)
            } else {
                Err(output.to_string())
            }
        }))
        .await
    }

    /// Runs `setup --renew` until it has exchanged the installation with the cluster.
    async fn exchange(&self) {
        Box::pin(self.wait_for("setup --dir site --renew", |result| result["stored"] == true)).await;
    }

    /// Returns the key with which this machine's node signs checkpoints.
    async fn log_key(&self) -> String {
        let printed = self
            .run(&format!("log key -o json --endpoint 127.0.0.1:{}", self.port))
            .await;
        printed["key"].as_str().unwrap().to_owned()
    }

    /// Saves a scan in the scanner's folder, and waits until the cluster has it.
    async fn scan(&self) {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/samples");
        std::fs::copy(samples.join("declaration.xml"), self.path("declaration.xml")).unwrap();
        self.run("announce --declaration declaration.xml --terminal T1").await;
        std::fs::copy(samples.join("hidden.png"), self.path("site/scans/MSKU1234565.png")).unwrap();
        self.wait_for("scanner ls", |listed| listed["scanners"][0]["scans_last_day"] == 1)
            .await;
    }

    /// Fetches a page as a browser that trusts only the CA in the directory `ca`.
    async fn browse(&self, ca: &str, host: &str, path: &str) -> Result<String, String> {
        let web = WebTlsClient::with_trust_roots(Some(&self.path(ca).join("authority.pem"))).unwrap();
        let mut stream = Box::pin(web.dial(host, self.port))
            .await
            .map_err(|error| error.to_string())?;
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: {host}:{}\r\nConnection: close\r\n\r\n",
            self.port
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        let _ = stream.read_to_end(&mut response).await;
        Ok(String::from_utf8_lossy(&response).into_owned())
    }

    /// Reissues all four certificates with the given lifetime.
    fn reissue_certificates(&self, lifetime: Duration) {
        let ca = Authority::open(&self.path(CA_DIR)).unwrap();
        for name in ["node", "gateway", "worker", "root"] {
            let file = self.path(&format!("site/config/{name}.pem"));
            let (name, _) = read_name_and_expiry(&file).unwrap();
            let last = ca
                .records()
                .unwrap()
                .into_iter()
                .rfind(|record| record.name == name.to_string())
                .unwrap();
            let present = std::fs::read_to_string(&file).unwrap();
            let issued = ca.issue_to_member(&name, &last.hosts, lifetime, last.member.unwrap(), &present);
            replace_secret(&file, &issued.unwrap().pem).unwrap();
        }
    }
}

/// Returns the PIDs of the services that the `setup` process supervises, oldest first.
fn service_pids(setup: &Child) -> Vec<i32> {
    let id = setup.id().unwrap();
    let children = std::fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    children.split_whitespace().map(|id| id.parse().unwrap()).collect()
}

async fn stop(mut setup: Child) {
    let services = service_pids(&setup);
    kill_process(Pid::from_raw(setup.id().unwrap() as i32).unwrap(), Signal::TERM).unwrap();
    assert!(setup.wait().await.unwrap().success());
    assert!(services.iter().all(|id| !Path::new(&format!("/proc/{id}")).exists()));
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn setup_handles_a_scan_and_settings_survive_restore_at_a_new_address() {
    let mut site = Installation::new();
    let setup = site
        .setup("--address 127.0.0.1 --time-zone Africa/Accra --admin ana --role clerk")
        .await;
    let (console, url) = (
        site.summary["console"].as_str().unwrap(),
        site.summary["url"].as_str().unwrap(),
    );
    let page = site
        .browse(CA_DIR, "127.0.0.1", url.strip_prefix(console).unwrap())
        .await
        .unwrap();
    assert!(page.starts_with("HTTP/1.1 200"), "{page}");
    let download = site.browse(CA_DIR, "127.0.0.1", "/authority.crt").await.unwrap();
    assert!(download.contains("x-x509-ca-cert") && download.contains("spiffe://port"));
    assert!(site.run("access ls person/ana").await.to_string().contains("clerk"));
    assert_eq!(site.run("policy ls").await["policies"][0]["name"], "x-ray-only");
    assert_eq!(site.run("lane ls").await["lanes"][0]["observe_only"], true);
    assert_eq!(site.run("lane show 1 -o json").await["lanes"][0]["scheduled"], false);
    assert!(
        site.try_run("setup --dir site")
            .await
            .unwrap_err()
            .contains("already running")
    );

    site.scan().await;
    site.run(&format!("pki issue --dir {CA_DIR} person ben")).await;
    for role in ["officer", "image-analyst"] {
        site.run(&format!("access grant person/ben {role} --reason test")).await;
    }
    let as_ben = |line: &str| format!("--identity person-ben.pem {line}");
    site.run(&as_ben("images start")).await;
    let work = site
        .wait_for(&as_ben("images next"), |next| next["work"]["tasks"][0].is_object())
        .await;
    let review = &work["work"]["tasks"][0]["review"];
    site.run(&as_ben(&format!(
        "images verdict {review} suspicious --mark 79,40,85,62:dense"
    )))
    .await;
    site.wait_for(&as_ben("inspection seize MSKU1234565 --reason undeclared"), |_| true)
        .await;

    let policy = std::fs::read_to_string(site.path("site/config/x-ray-only.toml")).unwrap();
    std::fs::write(
        site.path("own.toml"),
        policy.replace("\"x-ray-only\"", "\"commissioned\""),
    )
    .unwrap();
    site.run("policy activate ./own.toml --reason trained").await;
    site.run("lane enforce 1 --reason accepted").await;
    site.run("cluster backup --data-dir site/data --to saved").await;
    let show_key = "scanner key --config site/config/gateway.toml -o json";
    let key = site.run(show_key).await;
    stop(setup).await;

    let refusal = site.try_run("setup --dir site --scan listed").await.unwrap_err();
    assert!(refusal.contains("Containers to scan"), "{refusal}");

    std::fs::rename(site.path("site/data"), site.path("lost")).unwrap();
    assert!(
        site.try_run("setup --dir site")
            .await
            .unwrap_err()
            .contains("restore a backup")
    );
    // The new machine has only the configuration and the backup.
    for directory in ["site/gateway", "site/worker", "site/backups"] {
        std::fs::remove_dir_all(site.path(directory)).unwrap();
    }
    let setup = site.setup("--address 127.0.0.2 --restore saved").await;
    assert!(site.path("site/backups").is_dir());
    assert_eq!(site.run(show_key).await["public_key"], key["public_key"]);
    let listed = site.run("scanner ls").await;
    assert_eq!(listed["scanners"][0]["definition"]["public_key"], key["public_key"]);
    assert!(site.summary["url"].as_str().unwrap().starts_with("https://127.0.0.2:"));
    site.browse(CA_DIR, "127.0.0.2", "/healthz").await.unwrap();
    assert_eq!(site.run("policy ls").await["policies"][0]["name"], "commissioned");
    assert_eq!(site.run("lane ls").await["lanes"][0]["observe_only"], false);
    let config = std::fs::read_to_string(site.path("site/config/node.toml")).unwrap();
    assert!(config.contains("Africa/Accra"));
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn expired_certificates_are_renewed_and_reloaded_by_a_running_gateway() {
    let mut site = Installation::new();
    stop(site.setup("--address 127.0.0.1").await).await;
    site.reissue_certificates(Duration::ZERO);
    let setup = site.setup("").await;
    assert_eq!(site.run("setup --dir site --renew").await["renewed"], json!([]));

    // Revoke the gateway's original certificate, then kill the node to force the gateway to reconnect.
    site.run(&format!("pki revoke --dir {CA_DIR} system/gateway")).await;
    site.run("setup --dir site --renew").await;
    let pids_before = service_pids(&setup);
    kill_process(Pid::from_raw(pids_before[0]).unwrap(), Signal::KILL).unwrap();
    site.run("cluster wait --timeout 1m").await;
    site.scan().await;
    let pids_after = service_pids(&setup);
    assert!(
        !pids_after.contains(&pids_before[0]) && pids_after.contains(&pids_before[1]),
        "{pids_before:?} {pids_after:?}"
    );
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn custom_certificate_is_served_and_can_be_replaced() {
    let mut site = Installation::new();
    for ca in ["first", "second"] {
        site.run(&format!("pki init --dir {ca} --name office")).await;
        site.run(&format!(
            "pki issue --dir {ca} node 9 --address localhost --to {ca}.pem"
        ))
        .await;
    }
    for (options, cause) in [
        ("--address 127.0.0.1 --certificate first.pem", "not valid for 127.0.0.1"),
        (
            "--address localhost --certificate first.pem --key second.pem",
            "cannot be used with the key",
        ),
        (
            "--address localhost --document-folder site/scans/in",
            "--document-folder",
        ),
        ("--address localhost --time-zone Mars", "--time-zone"),
        ("--address localhost --scanner-folder .", "--scanner-folder"),
    ] {
        let error = site.try_run(&format!("setup --dir site {options}")).await.unwrap_err();
        assert!(error.contains(cause) && !site.path("site").exists(), "{error}");
    }
    let setup = site.setup("--address localhost --certificate first.pem").await;
    assert!(site.summary["url"].as_str().unwrap().starts_with("https://localhost:"));
    site.browse("first", "localhost", "/healthz").await.unwrap();
    site.run("scanner ls").await;

    std::fs::rename(site.path("second.pem"), site.path("first.pem")).unwrap();
    site.run("setup --dir site --renew").await;
    Box::pin(eventually("the new certificate is served", async || {
        site.browse("second", "localhost", "/healthz").await
    }))
    .await;
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn document_folder_imports_every_format_and_writes_responses() {
    let Some(data) = test_data("the document folder") else {
        return;
    };
    let mut site = Installation::new();
    let setup = site.setup("--address 127.0.0.1 --document-folder in").await;
    let sample = |path: &str| std::fs::read(data.join(path)).unwrap();
    let barbados = |name: &str| sample(&format!("asycuda-manifest/barbados-{name}.xml"));
    let write_document = |name: &str, content: &[u8]| std::fs::write(site.path("in").join(name), content).unwrap();
    let wait_for_response = async |suffix: &str| {
        Box::pin(eventually("the file is answered", async || {
            let entries = std::fs::read_dir(site.path("in/answers")).into_iter().flatten();
            let paths = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
            let found = paths.iter().find(|path| path.to_string_lossy().ends_with(suffix));
            found
                .map(|path| std::fs::read_to_string(path).unwrap())
                .ok_or_else(|| format!("no {suffix} in {paths:?}"))
        }))
        .await
    };
    let show_case =
        async |container: &str| site.run(&format!("inspection show {container}")).await["inspection"].clone();
    // `release_gate` lists the conditions that still block the release of the container.
    let awaits_house_bills = |case: &Value| case["release_gate"].to_string().contains("house_bills");

    write_document("0.xml", &barbados("2-houses")[..2000]);
    write_document("1.xml", &barbados("1-manifest"));
    wait_for_response("-ACCEPTED-1.xml.txt").await;
    assert!(awaits_house_bills(&show_case("EXLU1000042").await) && site.path("in/0.xml").exists());

    let files = [
        ("0.xml", barbados("2-houses")),
        ("3.xml", barbados("3-append")),
        ("4.xml", barbados("4-reloaded")),
        ("5.csv", include_bytes!("../../../docs/samples/containers.csv").to_vec()),
        ("6.xlsx", sample("faults-0.3/38-title-block.xlsx")),
        ("7.edi", sample("edifact-ifcsum/ifcsum.edi")),
    ];
    write_document("~$other.xlsx", b"a lock file");
    for (name, content) in &files {
        write_document(name, content);
    }
    write_document("8.xml", b"<Invoice><Total>12</Total></Invoice>");
    for (name, _) in &files {
        wait_for_response(&format!("-ACCEPTED-{name}.txt")).await;
    }
    assert!(
        wait_for_response("-REJECTED-8.xml.txt")
            .await
            .contains("Correct the file")
    );
    assert!(site.run("alarm ls").await.to_string().contains("refused:T1"));
    assert!(site.path("in/~$other.xlsx").exists() && !site.path("in/7.edi").exists());
    for (container, expected) in [
        ("EXLU1000016", "exlmia260001"),
        ("EXLU1000037", "rifles"),
        ("EXLU1000037", "paint"),
        ("EXLU1000042", "exfh260002"),
        ("EXLU1000084", "exlmia260009"),
        ("TEMU3412100", "green coffee"),
        ("TSTU3000131", "felt"),
        ("EXLU6000030", "ethanol"),
    ] {
        let case = show_case(container).await;
        let has_release_condition = case["release_gate"][0].is_object();
        assert!(
            has_release_condition && !awaits_house_bills(&case) && case.to_string().to_lowercase().contains(expected),
            "{case}"
        );
    }
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn the_installation_grows_to_three_nodes_and_rejoins_them_after_losing_its_disk() {
    let mut site = Installation::new();
    let setup = site.setup("--address 127.0.0.1 --time-zone Africa/Accra").await;
    let mut nodes = Vec::new();
    for node in [2, 3] {
        let (address, port) = (free_port().unwrap(), site.port);
        site.run(&format!(
            "pki invite --dir {CA_DIR} {node} --address {address} --join 127.0.0.1:{port}"
        ))
        .await;
        let mut join = site.command(&format!("node join node-{node}.token --dir node-{node}"));
        nodes.push(join.stderr(Stdio::null()).spawn().unwrap());
        site.run(&format!("cluster wait --node {node} --timeout 1m")).await;
        let config = std::fs::read_to_string(site.path(&format!("node-{node}/node.toml"))).unwrap();
        assert!(config.contains("Africa/Accra"), "{config}");
    }
    stop(setup).await;
    let setup = site.setup("").await;
    assert_eq!(
        site.summary["endpoint"].as_str().unwrap().split(',').count(),
        nodes.len() + 1
    );
    site.scan().await;
    // The readings may be on the other two nodes, and root may not fetch them.
    site.run("--identity site/config/worker.pem cluster backup --data-dir site/data --to saved")
        .await;
    site.run("cluster wait --timeout 1m").await;
    stop(setup).await;
    let refusal = site.try_run("setup --dir site --rejoin").await.unwrap_err();
    assert!(refusal.contains("run setup without it"), "{refusal}");

    std::fs::remove_dir_all(site.path("site/data")).unwrap();
    site.run(&format!("pki issue --dir {CA_DIR} person ben --days 1")).await;
    site.wait_for("access grant person/ben officer --reason test", |_| true)
        .await;
    site.wait_for("--identity person-ben.pem hold place CSQU3054383 --reason tip", |_| {
        true
    })
    .await;
    let advice = site.try_run("setup --dir site").await.unwrap_err();
    assert!(advice.contains("add --rejoin"), "{advice}");
    let restore = "cluster restore --config site/config/node.toml --from saved";
    let refusal = site.try_run(restore).await.unwrap_err();
    assert!(
        refusal.contains("still responds") && refusal.contains("--rejoin"),
        "{refusal}"
    );
    assert!(!site.path("site/data").exists());
    site.run(&format!("{restore} --rehearsal")).await;
    let mut second_cluster = site.command("node run --config site/config/node.toml");
    let mut second_cluster = second_cluster.stderr(Stdio::null()).spawn().unwrap();
    let endpoints = site.summary["endpoint"].as_str().unwrap().split(',');
    for (endpoint, alarm) in endpoints.zip(["split:1", "split:2"]) {
        let list = format!("alarm ls --endpoint {endpoint}");
        site.wait_for(&list, |listed| listed.to_string().contains(alarm)).await;
    }
    second_cluster.kill().await.unwrap();
    std::fs::remove_dir_all(site.path("site/data")).unwrap();

    let setup = site.setup("--rejoin").await;
    site.wait_for("status", |status| {
        let ids = status["nodes"].as_array().unwrap().iter().map(|node| &node["id"]);
        status["health"] == "healthy" && ids.eq([2, 3, 4].map(Value::from).iter())
    })
    .await;
    let holds = site.run("--identity person-ben.pem hold ls").await;
    assert!(holds.to_string().contains("CSQU3054383"), "{holds}");
    site.browse(CA_DIR, "127.0.0.1", "/healthz").await.unwrap();
    stop(setup).await;

    // Renewal keeps the new id.
    site.reissue_certificates(Duration::ZERO);
    assert_eq!(site.run("setup --dir site --renew").await["renewed"][0], "node/4");
    let setup = site.setup("").await;
    site.wait_for("status", |status| status["health"] == "healthy").await;
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn an_office_can_be_moved_and_its_copy_leaves_it_unchanged() {
    let mut original = Installation::new();
    stop(original.setup("--address 127.0.0.1 --backup-to nas").await).await;
    let mut copy = Installation::new();
    let mut command = Command::new("cp");
    let copied = command.arg("-a").arg(original.path("site")).arg(copy.path("site"));
    assert!(copied.status().await.unwrap().success());

    let (in_original, in_copy) = (original.setup("").await, copy.setup("").await);
    assert!(copy.summary["backup_to"].as_str().unwrap().ends_with("/site/backups"));
    assert!(original.summary["backup_to"].as_str().unwrap().ends_with("/nas"));
    copy.scan().await;
    assert_eq!(original.run("scanner ls").await["scanners"][0]["scans_last_day"], 0);
    stop(in_original).await;
    stop(in_copy).await;

    let mut moved = Installation::new();
    std::fs::rename(copy.path("site"), moved.path("site")).unwrap();
    let setup = moved.setup("").await;
    assert_eq!(moved.run("scanner ls").await["scanners"][0]["scans_last_day"], 1);
    assert!(!copy.path("site").exists());
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_certificate_near_its_expiry_raises_an_alarm_until_it_is_renewed() {
    let mut site = Installation::new();
    let setup = site.setup("--address 127.0.0.1").await;
    // Certificates are backdated by five minutes, so this one is in its last third.
    let ca = Authority::open(&site.path(CA_DIR)).unwrap();
    let issued = ca.issue(&"system/tos-1".parse().unwrap(), &[], Duration::from_secs(120));
    replace_secret(&site.path("tos.pem"), &issued.unwrap().pem).unwrap();
    site.run("--identity tos.pem whoami").await;
    let listed = site
        .wait_for("alarm ls", |listed| listed.to_string().contains("certificate:1"))
        .await;
    assert!(listed.to_string().contains("system/tos-1 expires on"), "{listed}");

    site.run("alarm ack certificate:1 --reason renewing").await;
    site.run(&format!("pki renew --dir {CA_DIR} tos.pem --days 90")).await;
    site.run("--identity tos.pem whoami").await;
    site.wait_for("alarm ls", |listed| !listed.to_string().contains("certificate:1"))
        .await;
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn openssl_and_nss_import_a_pkcs12_file_only_with_its_password() {
    let site = Installation::new();
    site.run("pki init --dir pki").await;
    let issued = site.run("pki issue --dir pki person ana --pkcs12").await;
    for (tool, script) in [
        (
            "openssl",
            "openssl pkcs12 -in person-ana.p12 -nodes -passin pass:$0 | openssl pkey -check -noout",
        ),
        (
            "pk12util",
            "mkdir $0; certutil -N -d $0 --empty-password; pk12util -i person-ana.p12 -d $0 -W $0
             certutil -K -d $0 | grep person/ana",
        ),
    ] {
        let succeeds = |script: &str, argument: &str| {
            let mut shell = std::process::Command::new("sh");
            shell
                .current_dir(site.dir.path())
                .args(["-ec", script, argument])
                .output()
                .unwrap()
                .status
                .success()
        };
        if !succeeds("command -v $0", tool) {
            Missing::Program(tool).skip("not installed");
            continue;
        }
        assert!(succeeds(script, issued["password"].as_str().unwrap()), "{tool}");
        assert!(!succeeds(script, "wrong"), "{tool}");
    }
}
