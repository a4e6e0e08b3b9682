//! Tests certificates and revocation lists from a company's own CA, generated with OpenSSL.

use std::process::Stdio;

use portcullis_test_support::Missing;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use crate::support::{CommandOutput, eventually, free_port, healthy_status, portcullis_process};
use crate::tls_cluster::{assert_denied, run};

const SERVER_AND_CLIENT_AUTH: &str = "serverAuth,clientAuth";
const NODE_SAN: &str = "URI:spiffe://corp.example/ns/port/sa/node-1";
const NODE_NAME_PATTERN: &str = "spiffe://corp.example/ns/port/sa/node-*";
const NAME_MAPPINGS: &str = "[[tls.names]]\ncertificate = \"spiffe://corp.example/ns/port/sa/node-*\"\nname = \"node/*\"\n\
                     [[tls.names]]\ncertificate = \"dns:tos.corp.example\"\nname = \"system/tos-1\"\n";
const NEW_KEY_ARGS: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

struct Company {
    folder: TempDir,
    address: String,
}

impl Company {
    async fn new() -> Option<Self> {
        if Command::new("openssl").arg("version").output().await.is_err() {
            Missing::Program("openssl").skip("not installed");
            return None;
        }
        let company = Self {
            folder: tempfile::tempdir().unwrap(),
            address: free_port().unwrap().to_string(),
        };
        company
            .sh(&format!(
                "openssl req -x509 {NEW_KEY_ARGS} -keyout root.key -subj /CN=root -days 3650 -out root.crt"
            ))
            .await;
        company.issue("node", "root", NODE_SAN, SERVER_AND_CLIENT_AUTH).await;
        company
            .issue(
                "ana",
                "root",
                "URI:spiffe://corp.example/person/ana",
                SERVER_AND_CLIENT_AUTH,
            )
            .await;
        Some(company)
    }

    async fn sh(&self, script: &str) {
        let output = Command::new("sh")
            .args(["-ec", &format!("umask 077; {script}")])
            .current_dir(self.folder.path())
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    async fn sign(&self, name: &str, issuer: &str, days: u32, extensions: &str) {
        std::fs::write(self.path("extensions"), extensions).unwrap();
        self.sh(&format!(
            "openssl req -new {NEW_KEY_ARGS} -keyout {name}.key -subj /CN={name} | \
             openssl x509 -req -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extensions -out {name}.crt
             cat {name}.key {name}.crt {issuer}.crt > new; mv new {name}.pem"
        ))
        .await;
    }

    async fn issue(&self, name: &str, issuer: &str, subject_alt_names: &str, usages: &str) {
        self.sign(
            name,
            issuer,
            365,
            &format!("subjectAltName={subject_alt_names}\nextendedKeyUsage={usages}\n"),
        )
        .await;
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// Writes the node's configuration. `files` lists additional `[tls]` keys and their file names.
    fn configure(&self, files: &[(&str, &str)]) {
        let files: String = files
            .iter()
            .map(|(key, file)| format!("{key} = {:?}\n", self.path(file)))
            .collect();
        let (data, certificate, address) = (self.path("data"), self.path("node.pem"), &self.address);
        let text = format!(
            "[cluster]\nbootstrap = true\n[node]\nid = 1\ndata_dir = {data:?}\nlisten = {address:?}\n[access]\nadministrator = \"person/ana\"\n\
             [tls]\ncertificate = {certificate:?}\n{files}{NAME_MAPPINGS}"
        );
        std::fs::write(self.path("node.toml"), text).unwrap();
    }

    /// Runs `doctor` and returns its finding about the certificate.
    async fn doctor_certificate_finding(&self) -> String {
        let output = portcullis_process()
            .args(["doctor", "--config", &self.path("node.toml"), "-o", "json"])
            .output()
            .await
            .unwrap();
        let output: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let findings = output
            .as_object()
            .unwrap()
            .values()
            .filter_map(|value| value.as_array())
            .flatten();
        findings
            .map(ToString::to_string)
            .find(|finding| finding.contains("\"certificate\""))
            .unwrap()
    }

    async fn start(&self) -> Child {
        let log = std::fs::File::create(self.path("log")).unwrap();
        let node = portcullis_process()
            .args(["node", "run", "--config", &self.path("node.toml")])
            .stderr(log)
            .spawn()
            .unwrap();
        self.run_as("ana", &["cluster", "wait", "--timeout", "30s"])
            .await
            .ok_json();
        self.poll_access_list("ana", "ana is an administrator", |output| {
            output.stdout.contains("person/ana")
        })
        .await;
        node
    }

    async fn run_as(&self, name: &str, args: &[&str]) -> CommandOutput {
        let identity = self.path(&format!("{name}.pem"));
        run(&[
            args,
            &[
                "--identity",
                &identity,
                "--endpoint",
                &self.address,
                "--server-name",
                NODE_NAME_PATTERN,
            ],
        ]
        .concat())
        .await
    }

    async fn poll_access_list(&self, name: &str, description: &str, predicate: impl Fn(&CommandOutput) -> bool) {
        eventually(description, async || {
            Some(self.run_as(name, &["access", "ls"]).await)
                .filter(&predicate)
                .ok_or("not yet".to_owned())
        })
        .await;
    }

    async fn wait_for_log(&self, text: &str) {
        eventually(text, async || {
            let log = std::fs::read_to_string(self.path("log")).unwrap();
            log.contains(text).then_some(()).ok_or(log)
        })
        .await;
    }
}

#[tokio::test]
#[ignore = "slow: access"]
async fn documented_name_mappings_work_and_foreign_trust_domain_is_refused() {
    let Some(company) = Company::new().await else { return };
    company
        .issue("tos", "root", "DNS:tos.corp.example", SERVER_AND_CLIENT_AUTH)
        .await;
    company
        .issue(
            "staging",
            "root",
            "URI:spiffe://staging.example/person/ana",
            SERVER_AND_CLIENT_AUTH,
        )
        .await;
    company.configure(&[]);
    assert!(company.doctor_certificate_finding().await.contains("is for node/1"));
    let _node = company.start().await;
    company
        .run_as(
            "ana",
            &["access", "grant", "system/tos-1", "monitor", "--reason", "test"],
        )
        .await
        .ok_json();
    healthy_status(async || company.run_as("tos", &["cluster", "status"]).await).await;
    assert_denied(&company.run_as("tos", &["inspection", "ls"]).await, "NOT_PERMITTED");
    assert_denied(&company.run_as("staging", &["access", "ls"]).await, "trust domain");

    let without_server_name = [
        "cluster",
        "status",
        "--identity",
        &company.path("ana.pem"),
        "--endpoint",
        &company.address,
    ];
    assert_denied(&run(&without_server_name).await, "--server-name");
    company
        .issue(
            "node",
            "root",
            &format!("{NODE_SAN},IP:127.0.0.1"),
            SERVER_AND_CLIENT_AUTH,
        )
        .await;
    eventually("a certificate for the dialled host needs no option", async || {
        let status = run(&without_server_name).await;
        (status.code == Some(0)).then_some(()).ok_or(status.stderr)
    })
    .await;

    // The node keeps its current certificate if the new one is unusable.
    company.issue("node", "root", NODE_SAN, "serverAuth").await;
    company.wait_for_log("lacks clientAuth").await;
    run(&without_server_name).await.ok_json();
}

#[tokio::test]
#[ignore = "slow: access"]
async fn doctor_agrees_with_startup_and_checks_the_whole_chain() {
    let Some(company) = Company::new().await else { return };
    company.issue("node", "root", NODE_SAN, "serverAuth").await;
    company.configure(&[]);
    assert!(company.doctor_certificate_finding().await.contains("lacks clientAuth"));
    let started = portcullis_process()
        .args(["node", "run", "--config", &company.path("node.toml")])
        .stderr(Stdio::piped())
        .output()
        .await
        .unwrap();
    assert!(
        String::from_utf8_lossy(&started.stderr).contains("lacks clientAuth"),
        "{started:?}"
    );

    company
        .sign(
            "middle",
            "root",
            1,
            "basicConstraints=critical,CA:true\nkeyUsage=keyCertSign\n",
        )
        .await;
    company.issue("node", "middle", NODE_SAN, SERVER_AND_CLIENT_AUTH).await;
    company.sh("openssl x509 -in root.crt -outform DER -out root.cer").await;
    company.configure(&[("authorities", "root.cer")]);
    let finding = company.doctor_certificate_finding().await;
    assert!(
        finding.contains("expires in 23 h") || finding.contains("expires in 24 h"),
        "the intermediate expires first: {finding}"
    );
}

#[tokio::test]
#[ignore = "slow: access"]
async fn revocation_lists_work_in_all_formats_and_after_ca_key_renewal() {
    let Some(company) = Company::new().await else { return };
    company.sh(&format!("openssl req -x509 {NEW_KEY_ARGS} -keyout renewed.key -subj /CN=root -days 3650 -out renewed.crt; cat root.crt renewed.crt > both.crt")).await;
    company
        .issue(
            "ben",
            "renewed",
            "URI:spiffe://corp.example/person/ben",
            SERVER_AND_CLIENT_AUTH,
        )
        .await;
    company.sh("cat root.crt >> ben.pem; : > index; printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\ndefault_md=sha256\\n' > ca.cnf").await;
    let ca_command = |name: &str| format!("openssl ca -config ca.cnf -keyfile {name}.key -cert {name}.crt");
    // Version 1 CRLs that are past their `nextUpdate`.
    let stale_crl_args = "-gencrl -crl_lastupdate 20200101000000Z -crl_nextupdate 20200201000000Z";
    company
        .sh(&format!(
            "{} {stale_crl_args} > list; {} {stale_crl_args} >> list",
            ca_command("root"),
            ca_command("renewed")
        ))
        .await;
    company.configure(&[("authorities", "both.crt"), ("revoked", "list")]);
    assert!(company.doctor_certificate_finding().await.contains("nextUpdate"));
    let _node = company.start().await;
    assert_denied(&company.run_as("ben", &["access", "ls"]).await, "NOT_PERMITTED");

    // A DER-encoded version 2 CRL larger than 1 MiB.
    let revoked_entries: String = (0..40_000_u64)
        .map(|number| {
            format!(
                "R\t300101000000Z\t200101000000Z\t{:040X}\tunknown\t/CN=gone\n",
                u128::from(number) + (1 << 126)
            )
        })
        .collect();
    std::fs::write(company.path("index"), revoked_entries).unwrap();
    let renewed_ca_command = ca_command("renewed");
    company.sh(&format!("echo 01 > number; echo crlnumber=number >> ca.cnf; {renewed_ca_command} -revoke ben.crt; {renewed_ca_command} -gencrl -crldays 7 | openssl crl -outform DER -out new; mv new list")).await;
    assert!(std::fs::metadata(company.path("list")).unwrap().len() > 1 << 20);
    company
        .poll_access_list("ben", "ben is refused", |output| {
            output.stderr.contains("CERTIFICATE_REFUSED")
        })
        .await;
    company.run_as("ana", &["access", "ls"]).await.ok_json();
}

#[tokio::test]
#[ignore = "slow: access"]
async fn older_crl_raises_an_alarm_and_is_ignored_even_after_restart() {
    let Some(company) = Company::new().await else { return };
    company
        .issue(
            "ben",
            "root",
            "URI:spiffe://corp.example/person/ben",
            SERVER_AND_CLIENT_AUTH,
        )
        .await;
    company
        .sh(
            r"printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\ncrlnumber=number\n' > ca.cnf
             : > index; echo 01 > number; ca='openssl ca -config ca.cnf -keyfile root.key -cert root.crt -crldays 7'
             $ca -gencrl -out older; $ca -revoke ben.crt; $ca -gencrl -out current; cp current list",
        )
        .await;
    company.configure(&[("revoked", "list")]);
    let mut node = company.start().await;
    company
        .run_as(
            "ana",
            &["access", "grant", "person/ana", "operator", "--reason", "test"],
        )
        .await
        .ok_json();
    let wait_for_alarm = async |expected: bool| {
        eventually("the alarm follows the file", async || {
            let alarms = company.run_as("ana", &["alarm", "ls"]).await;
            let as_expected = alarms.code == Some(0) && alarms.stdout.contains("revocation:1") == expected;
            as_expected.then_some(()).ok_or(alarms.stdout)
        })
        .await;
    };
    company.sh("mv older list").await;
    wait_for_alarm(true).await;
    assert_denied(&company.run_as("ben", &["access", "ls"]).await, "CERTIFICATE_REFUSED");

    node.kill().await.unwrap();
    assert!(
        company
            .doctor_certificate_finding()
            .await
            .contains("the file has an older one")
    );
    let _node = company.start().await;
    assert_denied(&company.run_as("ben", &["access", "ls"]).await, "CERTIFICATE_REFUSED");
    company
        .run_as("ana", &["alarm", "ack", "revocation:1", "--reason", "stale mirror"])
        .await
        .ok_json();
    company.sh("mv current list").await;
    wait_for_alarm(false).await;
}
