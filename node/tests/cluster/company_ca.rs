//! Tests certificates and revocation lists from a company's own CA, generated with OpenSSL.

use std::process::Stdio;

use portcullis_test_support::Missing;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use crate::certified::{refused, run};
use crate::support::{Finished, eventually, free_port, program};

const BOTH: &str = "serverAuth,clientAuth";
const NODE: &str = "URI:spiffe://corp.example/ns/port/sa/node-1";
const NODES: &str = "spiffe://corp.example/ns/port/sa/node-*";
const NAMES: &str = "[[tls.names]]\ncertificate = \"spiffe://corp.example/ns/port/sa/node-*\"\nname = \"node/*\"\n\
                     [[tls.names]]\ncertificate = \"dns:tos.corp.example\"\nname = \"system/tos-1\"\n";
const KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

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
                "openssl req -x509 {KEY} -keyout root.key -subj /CN=root -days 3650 -out root.crt"
            ))
            .await;
        company.issue("node", "root", NODE, BOTH).await;
        company
            .issue("ana", "root", "URI:spiffe://corp.example/person/ana", BOTH)
            .await;
        Some(company)
    }

    async fn sh(&self, script: &str) {
        let ended = Command::new("sh")
            .args(["-ec", &format!("umask 077; {script}")])
            .current_dir(self.folder.path())
            .output()
            .await
            .unwrap();
        assert!(ended.status.success(), "{script}: {ended:?}");
    }

    async fn sign(&self, name: &str, issuer: &str, days: u32, extensions: &str) {
        std::fs::write(self.path("extensions"), extensions).unwrap();
        self.sh(&format!(
            "openssl req -new {KEY} -keyout {name}.key -subj /CN={name} | \
             openssl x509 -req -CA {issuer}.crt -CAkey {issuer}.key -days {days} -extfile extensions -out {name}.crt
             cat {name}.key {name}.crt {issuer}.crt > new; mv new {name}.pem"
        ))
        .await;
    }

    async fn issue(&self, name: &str, issuer: &str, names: &str, usages: &str) {
        self.sign(
            name,
            issuer,
            365,
            &format!("subjectAltName={names}\nextendedKeyUsage={usages}\n"),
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
             [tls]\ncertificate = {certificate:?}\n{files}{NAMES}"
        );
        std::fs::write(self.path("node.toml"), text).unwrap();
    }

    /// Runs `doctor` and returns its finding about the certificate.
    async fn doctor(&self) -> String {
        let told = program()
            .args(["doctor", "--config", &self.path("node.toml"), "-o", "json"])
            .output()
            .await
            .unwrap();
        let told: serde_json::Value = serde_json::from_slice(&told.stdout).unwrap();
        let lists = told
            .as_object()
            .unwrap()
            .values()
            .filter_map(|value| value.as_array())
            .flatten();
        lists
            .map(ToString::to_string)
            .find(|finding| finding.contains("\"certificate\""))
            .unwrap()
    }

    async fn start(&self) -> Child {
        let log = std::fs::File::create(self.path("log")).unwrap();
        let node = program()
            .args(["node", "run", "--config", &self.path("node.toml")])
            .stderr(log)
            .spawn()
            .unwrap();
        self.by("ana", &["cluster", "wait", "--timeout", "30s"]).await.good();
        self.until("ana", "ana is an administrator", |told| {
            told.stdout.contains("person/ana")
        })
        .await;
        node
    }

    async fn by(&self, who: &str, words: &[&str]) -> Finished {
        let identity = self.path(&format!("{who}.pem"));
        run(&[
            words,
            &[
                "--identity",
                &identity,
                "--endpoint",
                &self.address,
                "--server-name",
                NODES,
            ],
        ]
        .concat())
        .await
    }

    async fn until(&self, who: &str, what: &str, fits: impl Fn(&Finished) -> bool) {
        eventually(what, async || {
            Some(self.by(who, &["access", "ls"]).await)
                .filter(&fits)
                .ok_or("not yet".to_owned())
        })
        .await;
    }

    async fn logs(&self, words: &str) {
        eventually(words, async || {
            let log = std::fs::read_to_string(self.path("log")).unwrap();
            log.contains(words).then_some(()).ok_or(log)
        })
        .await;
    }
}

#[tokio::test]
#[ignore = "slow: access"]
async fn the_documented_rules_work_for_doctor_and_the_command_line_and_another_trust_domain_gets_no_role() {
    let Some(company) = Company::new().await else { return };
    company.issue("tos", "root", "DNS:tos.corp.example", BOTH).await;
    company
        .issue("staging", "root", "URI:spiffe://staging.example/person/ana", BOTH)
        .await;
    company.configure(&[]);
    assert!(company.doctor().await.contains("is for node/1"));
    let _node = company.start().await;
    company
        .by(
            "ana",
            &["access", "grant", "system/tos-1", "monitor", "--reason", "test"],
        )
        .await
        .good();
    company.by("tos", &["cluster", "status"]).await.good();
    refused(&company.by("tos", &["inspection", "ls"]).await, "NOT_PERMITTED");
    refused(&company.by("staging", &["access", "ls"]).await, "trust domain");

    let unaided = [
        "cluster",
        "status",
        "--identity",
        &company.path("ana.pem"),
        "--endpoint",
        &company.address,
    ];
    refused(&run(&unaided).await, "--server-name");
    company
        .issue("node", "root", &format!("{NODE},IP:127.0.0.1"), BOTH)
        .await;
    eventually("a certificate for the dialled host needs no option", async || {
        let status = run(&unaided).await;
        (status.code == Some(0)).then_some(()).ok_or(status.stderr)
    })
    .await;

    // The node keeps its current certificate if the new one is unusable.
    company.issue("node", "root", NODE, "serverAuth").await;
    company.logs("lacks clientAuth").await;
    run(&unaided).await.good();
}

#[tokio::test]
#[ignore = "slow: access"]
async fn doctor_and_the_start_refuse_the_same_certificates_and_both_see_the_whole_chain() {
    let Some(company) = Company::new().await else { return };
    company.issue("node", "root", NODE, "serverAuth").await;
    company.configure(&[]);
    assert!(company.doctor().await.contains("lacks clientAuth"));
    let started = program()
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
    company.issue("node", "middle", NODE, BOTH).await;
    company.sh("openssl x509 -in root.crt -outform DER -out root.cer").await;
    company.configure(&[("authorities", "root.cer")]);
    let told = company.doctor().await;
    assert!(
        told.contains("expires in 23 h") || told.contains("expires in 24 h"),
        "the intermediate expires first: {told}"
    );
}

#[tokio::test]
#[ignore = "slow: access"]
async fn revocation_lists_count_in_every_form_and_after_the_ca_has_renewed_its_key() {
    let Some(company) = Company::new().await else { return };
    company.sh(&format!("openssl req -x509 {KEY} -keyout renewed.key -subj /CN=root -days 3650 -out renewed.crt; cat root.crt renewed.crt > both.crt")).await;
    company
        .issue("ben", "renewed", "URI:spiffe://corp.example/person/ben", BOTH)
        .await;
    company.sh("cat root.crt >> ben.pem; : > index; printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\ndefault_md=sha256\\n' > ca.cnf").await;
    let ca = |name: &str| format!("openssl ca -config ca.cnf -keyfile {name}.key -cert {name}.crt");
    // Version 1 CRLs that are past their `nextUpdate`.
    let stale = "-gencrl -crl_lastupdate 20200101000000Z -crl_nextupdate 20200201000000Z";
    company
        .sh(&format!(
            "{} {stale} > list; {} {stale} >> list",
            ca("root"),
            ca("renewed")
        ))
        .await;
    company.configure(&[("authorities", "both.crt"), ("revoked", "list")]);
    assert!(company.doctor().await.contains("nextUpdate"));
    let _node = company.start().await;
    refused(&company.by("ben", &["access", "ls"]).await, "NOT_PERMITTED");

    // A DER-encoded version 2 CRL larger than 1 MiB.
    let many: String = (0..40_000_u64)
        .map(|number| {
            format!(
                "R\t300101000000Z\t200101000000Z\t{:040X}\tunknown\t/CN=gone\n",
                u128::from(number) + (1 << 126)
            )
        })
        .collect();
    std::fs::write(company.path("index"), many).unwrap();
    let renewed = ca("renewed");
    company.sh(&format!("echo 01 > number; echo crlnumber=number >> ca.cnf; {renewed} -revoke ben.crt; {renewed} -gencrl -crldays 7 | openssl crl -outform DER -out new; mv new list")).await;
    assert!(std::fs::metadata(company.path("list")).unwrap().len() > 1 << 20);
    company
        .until("ben", "ben is refused", |told| {
            told.stderr.contains("CERTIFICATE_REFUSED")
        })
        .await;
    company.by("ana", &["access", "ls"]).await.good();
}

#[tokio::test]
#[ignore = "slow: access"]
async fn an_older_list_raises_an_alarm_and_readmits_nobody_even_after_a_restart() {
    let Some(company) = Company::new().await else { return };
    company
        .issue("ben", "root", "URI:spiffe://corp.example/person/ben", BOTH)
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
        .by(
            "ana",
            &["access", "grant", "person/ana", "operator", "--reason", "test"],
        )
        .await
        .good();
    let alarm_is_listed = async |wanted: bool| {
        eventually("the alarm follows the file", async || {
            let alarms = company.by("ana", &["alarm", "ls"]).await;
            let as_wanted = alarms.code == Some(0) && alarms.stdout.contains("revocation:1") == wanted;
            as_wanted.then_some(()).ok_or(alarms.stdout)
        })
        .await;
    };
    company.sh("mv older list").await;
    alarm_is_listed(true).await;
    refused(&company.by("ben", &["access", "ls"]).await, "CERTIFICATE_REFUSED");

    node.kill().await.unwrap();
    assert!(company.doctor().await.contains("the file has an older one"));
    let _node = company.start().await;
    refused(&company.by("ben", &["access", "ls"]).await, "CERTIFICATE_REFUSED");
    company
        .by("ana", &["alarm", "ack", "revocation:1", "--reason", "stale mirror"])
        .await
        .good();
    company.sh("mv current list").await;
    alarm_is_listed(false).await;
}
